package bushost_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/base/config/configtest"
	"github.com/reprosign/reprosign/internal/operate/bushost"
)

func TestTheAnnotatedExampleHasEverySetting(t *testing.T) {
	configtest.Example(t, "../../../deploy/config/bus.toml", bushost.Defaults())
}
