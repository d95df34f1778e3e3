package settings_test

import (
	"fmt"

	"github.com/reprosign/reprosign/internal/service/settings"
)

func ExampleEncode() {
	text, err := settings.Encode(settings.Coordinator{Name: "first", Witnesses: []settings.WitnessAddress{{Name: "north"}}}, "nats.ca")
	if err != nil {
		panic(err)
	}
	fmt.Print(string(text))
	// Output:
	// name = 'first'
	//
	// [nats]
	// ca = ''
	//
	// [[witnesses]]
	// name = 'north'
}
