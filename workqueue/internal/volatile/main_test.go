package volatile

import (
	"testing"

	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }
