package main

import (
	"testing"

	"github.com/reprosign/reprosign/internal/base/config/configtest"
)

func TestTheAnnotatedExampleHasEverySetting(t *testing.T) {
	configtest.Example(t, "../../deploy/config/cli.toml", defaultSettings())
}
