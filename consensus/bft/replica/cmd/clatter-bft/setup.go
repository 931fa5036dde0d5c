package main

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/internal/display"
)

func keygenCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "keygen FILE",
		Short: "Write a new private key, and print its public key for the charter",
		Args:  operands("FILE"),
		RunE: action(func(cmd *cobra.Command, args []string) error {
			public, private := newKey()
			if err := writeKey(args[0], private); err != nil {
				return err
			}
			printf(cmd, "%s\n", bft.FormatPublicKey(public))
			return nil
		}),
	}
}

func pubkeyCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "pubkey FILE",
		Short: "Print the public key of a private key",
		Args:  operands("FILE"),
		RunE: action(func(cmd *cobra.Command, args []string) error {
			key, err := bft.ReadKey(args[0])
			if err != nil {
				return err
			}
			printf(cmd, "%s\n", bft.FormatPublicKey(key.Public().(ed25519.PublicKey)))
			return nil
		}),
	}
}

func checkCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check CHARTER",
		Short: "Validate a charter or an export, and print the hash that all parties must see",
		Args:  operands("CHARTER"),
		RunE: action(func(cmd *cobra.Command, args []string) error {
			if isExport(args[0]) {
				return checkExport(cmd, args[0])
			}
			c, err := bft.ReadCharter(args[0])
			if err != nil {
				return err
			}
			printf(cmd, "cluster %s, version %d\nreplicas: %d, of which %d may be faulty\nmembers: %d\nhash: %x\n",
				display.Name(c.Name), c.Version, len(c.Replicas), c.Faults(), len(c.Members), c.Hash())
			return nil
		}),
	}
}

// decimal is an integer flag that reads 010 as ten. The usual one reads it as octal.
type decimal int

func decimalFlag(cmd *cobra.Command, name string, value int, usage string) *int {
	cmd.Flags().Var((*decimal)(&value), name, usage)
	return &value
}

func (d *decimal) String() string { return strconv.Itoa(int(*d)) }
func (d *decimal) Type() string   { return "int" }

func (d *decimal) Set(text string) error {
	base := 10
	if strings.HasPrefix(text, "0x") {
		base = 0
	}
	n, err := strconv.ParseInt(strings.ReplaceAll(text, "_", ""), base, 0)
	*d = decimal(n)
	return err
}

func initCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init DIR",
		Short: "Write a charter and all its keys, for a trial on one machine",
		Long: "Write a charter and all its keys, for a trial on one machine.\n\n" +
			"Whoever runs this sees every key. Parties that do not trust each other run keygen\nthemselves and exchange only public keys.",
		Args: operands("DIR"),
	}
	name := cmd.Flags().String("name", "trial", "the cluster's name")
	replicas := decimalFlag(cmd, "replicas", 4, "the number of replicas, from 4 to 13")
	members := cmd.Flags().StringSlice("members", []string{"alice", "bob"}, "the members' names; each may write everything")
	host := cmd.Flags().String("host", "127.0.0.1", "the replicas' address")
	port := decimalFlag(cmd, "port", 7400, "the first port; each replica takes two")

	cmd.RunE = action(func(cmd *cobra.Command, args []string) error {
		if *replicas < 4 || *replicas > 13 {
			return fmt.Errorf("--replicas is %d; a cluster has 4 to 13", *replicas)
		}
		if *port < 1 || *port > 65536-2**replicas {
			return fmt.Errorf("--port is %d; it must be from 1 to %d", *port, 65536-2**replicas)
		}

		var addrs []string
		for i := range 2 * *replicas {
			addrs = append(addrs, net.JoinHostPort(*host, strconv.Itoa(*port+i)))
		}
		charter, keys, err := trialCharter(*name, addrs, *members)
		if err != nil {
			return err
		}

		dir := args[0]
		if err := writeTrial(dir, charter, keys); err != nil {
			return err
		}

		printf(cmd, "Wrote the charter and %d keys. In %s, start each replica:\n", len(keys), display.Text(dir))
		for _, r := range charter.Replicas {
			printf(cmd, "  clatter-bft run --charter charter --key %s.key --dir %[1]s.data --new\n", r.Name)
		}
		printf(cmd, "Leave out --new when you start a replica again.\n")
		return nil
	})

	return cmd
}

// trialCharter makes a replica for each pair of addresses, and returns all keys by name.
func trialCharter(name string, addrs, members []string) (bft.Charter, map[string]ed25519.PrivateKey, error) {
	charter, keys := bft.Charter{Name: name, Version: 1}, map[string]ed25519.PrivateKey{}
	for i := range len(addrs) / 2 {
		r := bft.Replica{Name: fmt.Sprintf("r%d", i+1), Addr: addrs[2*i], PeerAddr: addrs[2*i+1]}
		r.Key, keys[r.Name] = newKey()
		charter.Replicas = append(charter.Replicas, r)
	}
	for _, name := range members {
		m := bft.Member{Name: strings.TrimSpace(name), Write: []string{""}}
		if keys[m.Name] != nil {
			return charter, nil, fmt.Errorf("the name %s is used twice", display.Quote(m.Name))
		}
		if strings.ContainsAny(m.Name, `/\`) {
			return charter, nil, fmt.Errorf("the name %s cannot be part of a file name", display.Quote(m.Name))
		}
		m.Key, keys[m.Name] = newKey()
		charter.Members = append(charter.Members, m)
	}
	return charter, keys, charter.Validate()
}

func writeTrial(dir string, charter bft.Charter, keys map[string]ed25519.PrivateKey) error {
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		return fmt.Errorf("%s is not empty; name a new directory", dir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for name, key := range keys {
		if err := writeKey(filepath.Join(dir, name+".key"), key); err != nil {
			return err
		}
	}
	return writeNew(filepath.Join(dir, "charter"), charter.Format(), 0o644)
}

func newKey() (ed25519.PublicKey, ed25519.PrivateKey) {
	public, private, _ := ed25519.GenerateKey(nil) // the system's source does not fail
	return public, private
}

func writeKey(path string, key ed25519.PrivateKey) error {
	file, err := bft.FormatKey(key)
	if err != nil {
		return err
	}
	return writeNew(path, file, 0o600)
}

// writeNew never replaces a file.
func writeNew(path string, data []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists already and was left as it is; name another file", path)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
