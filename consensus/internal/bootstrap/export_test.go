package bootstrap

import "github.com/clatter-go/clatter/consensus/internal/core/founding"

const IdentityFile = identityFile

func (f *Bootstrapper) Rules() *founding.Rules { return &f.rules }

func (f *Bootstrapper) Answer(step func(founding.State) (founding.State, founding.Reply)) (founding.Reply, error) {
	return f.answer(step)
}
