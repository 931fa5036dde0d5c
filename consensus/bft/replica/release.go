package replica

import "github.com/clatter-go/clatter/internal/version"

// If this does not compile, the modules of clatter are of different releases. Run:
//
//	go get github.com/clatter-go/clatter/...@latest
const _ = version.UpgradeAllClatterModulesTogether10
