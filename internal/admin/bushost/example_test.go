package bushost_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/admin/bushost"
	"github.com/reprosign/reprosign/internal/base/config/configtest"
)

func TestTheAnnotatedExampleHasEverySetting(t *testing.T) {
	configtest.Example(t, "../../../deploy/config/bus.toml", bushost.Defaults())
}
