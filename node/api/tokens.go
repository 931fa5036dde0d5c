package api

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/clatter-go/clatter/internal/telemetry/series"
	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// useTokens authenticates callers by a file, and follows it until the node is closed.
func (h *Handler) useTokens(file *conffile.File[setting.Tokens], node series.Node) {
	h.tokens.Store(&file.Initial)
	h.keeper.Go(func(ctx context.Context) {
		report, untrack := h.host.Files.Track(node, "tokens")
		defer untrack()
		file.Watch(ctx, h.log, func(tokens setting.Tokens) error {
			h.tokens.Store(&tokens)
			return nil
		}, report)
	})
}

func (h *Handler) authenticateToken(r *http.Request) (name, token string, _ error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return "", "", errors.New("send the header Authorization: Bearer TOKEN")
	}
	token = strings.TrimSpace(token)
	if name = h.tokens.Load().Name(token); name != "" {
		return name, token, nil
	}
	return "", "", errors.New("the token is unknown")
}
