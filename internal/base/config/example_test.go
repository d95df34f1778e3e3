package config_test

import (
	"fmt"

	"github.com/reprosign/reprosign/internal/base/config"
)

// A variable of the environment replaces one default.
func Example() {
	type settings struct {
		Listen string `toml:"listen" help:"address for metrics and health"`
		NATS   struct {
			URL string `toml:"url" help:"address of the bus"`
		} `toml:"nats"`
	}
	source := config.Source{Environ: []string{"REPROSIGN_NATS_URL=tls://bus.example.org"}}
	s, err := config.Load(source, settings{Listen: "127.0.0.1:9464"})
	fmt.Println(s.Listen, s.NATS.URL, err)
	// Output: 127.0.0.1:9464 tls://bus.example.org <nil>
}
