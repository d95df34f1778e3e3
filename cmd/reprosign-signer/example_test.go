package main

import (
	"testing"

	"github.com/reprosign/reprosign/cmd/internal/signerd"
	"github.com/reprosign/reprosign/internal/base/config/configtest"
)

func TestTheAnnotatedExampleHasEverySetting(t *testing.T) {
	configtest.Example(t, "../../deploy/config/signer.toml", signerd.Defaults())
}
