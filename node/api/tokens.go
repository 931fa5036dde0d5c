package api

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/series"
	"github.com/clatter-go/clatter/node/internal/setting"
)

const tokenReload = 2 * time.Second

func (h *Handler) loadTokens() error {
	tokens, err := setting.ReadTokens(h.cfg.TokenFile)
	if err == nil {
		h.tokens.Store(&tokens)
	}
	return err
}

func (h *Handler) reloadTokens(ctx context.Context, node series.Node) {
	report, untrack := h.host.Files.Track(node, "tokens")
	defer untrack()
	tick := time.NewTicker(tokenReload)
	defer tick.Stop()
	for problem := ""; ; report(problem) {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if err := h.loadTokens(); err == nil {
			problem = ""
		} else if err.Error() != problem {
			problem = err.Error()
			h.log.Error("the API's token file is invalid, so the previous tokens stay in force", "err", err)
		}
	}
}

func (h *Handler) authenticateToken(r *http.Request) (string, error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return "", errors.New("send the header Authorization: Bearer TOKEN")
	}
	if name := h.tokens.Load().Name(strings.TrimSpace(token)); name != "" {
		return name, nil
	}
	return "", errors.New("the token is unknown")
}
