package main

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/textfile"
)

func approveCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "approve NEXT-CHARTER", Short: "Show what an amendment changes, and sign it as a replica", Args: operands("NEXT-CHARTER")}
	charterFile := requiredFlag(cmd, "charter", "the current charter `file`")
	keyFile := requiredFlag(cmd, "key", "the replica's private key `file`")
	out := requiredFlag(cmd, "out", "the approval `file` to write")
	cmd.RunE = action(func(cmd *cobra.Command, args []string) error {
		current, next, key, err := readAmendment(*charterFile, args[0], *keyFile)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(current.Replicas, func(r bft.Replica) bool { return r.Key.Equal(key.Public()) }) {
			return fmt.Errorf("%s is not the key of a replica of the current charter", *keyFile)
		}
		if err := checkRules(current, next); err != nil {
			return err
		}
		if err := writeNew(*out, []byte(base64.StdEncoding.EncodeToString(current.Approve(next, key))+"\n"), 0o644); err != nil {
			return err
		}
		printChanges(cmd, "-", current, next)
		printChanges(cmd, "+", next, current)
		printf(cmd, "Wrote %s. Pass it on only if you agree with these changes. The amendment needs %d approvals.\n", display.Text(*out), current.Quorum())
		return nil
	})
	return cmd
}

// checkRules finds a mistake in an amendment before anybody signs it. The
// library checks the rules together with the approvals, so this gives each
// replica a throwaway key and approves with those.
func checkRules(current, next bft.Charter) error {
	current, next = current.Clone(), next.Clone()
	var keys []ed25519.PrivateKey
	for i, r := range current.Replicas {
		public, private := newKey()
		for j := range next.Replicas {
			if next.Replicas[j].Key.Equal(r.Key) {
				next.Replicas[j].Key = public
			}
		}
		current.Replicas[i].Key, keys = public, append(keys, private)
	}
	var approvals [][]byte
	for _, key := range keys {
		approvals = append(approvals, current.Approve(next, key))
	}
	return current.CheckAmendment(next, approvals...)
}

// printChanges prints the lines of a that b does not have.
func printChanges(cmd *cobra.Command, sign string, a, b bft.Charter) {
	others := strings.Split(string(b.Format()), "\n")
	for line := range strings.SplitSeq(string(a.Format()), "\n") {
		if !slices.Contains(others, line) {
			// Word by word, since display shortens a long text and nothing may be hidden.
			words := strings.Split(line, " ")
			for i := range words {
				words[i] = display.Text(words[i])
			}
			printf(cmd, "%s %s\n", sign, strings.Join(words, " "))
		}
	}
}

func amendCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "amend NEXT-CHARTER APPROVAL...",
		Short: "Apply an approved amendment to the running cluster",
		Args:  operands("NEXT-CHARTER", "APPROVAL..."),
	}
	charterFile := requiredFlag(cmd, "charter", "the current charter `file`")
	keyFile := requiredFlag(cmd, "key", "the private key `file` of any member")
	timeout := cmd.Flags().Duration("timeout", 30*time.Second, "how long to wait for the cluster")

	cmd.RunE = action(func(cmd *cobra.Command, args []string) error {
		current, next, key, err := readAmendment(*charterFile, args[0], *keyFile)
		if err != nil {
			return err
		}

		var approvals [][]byte
		for _, path := range args[1:] {
			approval, err := readApproval(path)
			if err != nil {
				return err
			}
			approvals = append(approvals, approval)
		}

		if current.Hash() != next.Hash() { // otherwise only the cluster knows whether it is in force
			if err := current.CheckAmendment(next, approvals...); err != nil {
				return err
			}
		}

		ctx, cancel := context.WithTimeout(cmd.Context(), *timeout)
		defer cancel()
		client, err := bft.Dial(ctx, current, key, bft.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			return err
		}
		defer func() { _ = client.Close() }()

		if client.Charter().Hash() == next.Hash() {
			printf(cmd, "Version %d of the charter is already in force. Nothing was changed.\n", next.Version)
			return nil
		}
		if err := client.Amend(ctx, next, approvals...); err != nil {
			return err
		}

		printf(cmd, "Version %d of the charter is in force. Give it to every replica, member and resource.\n", next.Version)
		return nil
	})

	return cmd
}

func readAmendment(currentFile, nextFile, keyFile string) (current, next bft.Charter, key ed25519.PrivateKey, err error) {
	if current, err = bft.ReadCharter(currentFile); err != nil {
		return current, next, nil, err
	}
	if next, err = bft.ReadCharter(nextFile); err != nil {
		return current, next, nil, err
	}
	key, err = bft.ReadKey(keyFile)
	return current, next, key, err
}

// readApproval accepts base64 that an editor or a mail program has wrapped or padded.
func readApproval(path string) ([]byte, error) {
	file, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	lines, err := textfile.Lines(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	approval, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.Join(lines, ""), "="))
	if err != nil || len(approval) == 0 {
		return nil, fmt.Errorf("%s is not an approval; 'clatter-bft approve' writes one", path)
	}
	return approval, nil
}
