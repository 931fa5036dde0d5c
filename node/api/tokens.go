package api

import (
	"errors"
	"net/http"
	"strings"

	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// useTokens authenticates callers by a file, if there is one, and follows it until stop is called.
func (h *Handler) useTokens(file *conffile.File[setting.Tokens]) (stop func()) {
	if file != nil {
		h.tokens.Store(&file.Initial)
	}
	return file.Follow(&h.host.Files, "tokens", h.log, func(tokens setting.Tokens) error {
		h.tokens.Store(&tokens)
		return nil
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
