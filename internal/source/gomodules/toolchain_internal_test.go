package gomodules

import (
	"fmt"
	"strings"
	"testing"
)

func TestOnlyAStaleToolchainGetsAWarning(t *testing.T) {
	t.Parallel()
	var minor int
	if _, err := fmt.Sscanf(defaultToolchain, "go1.%d", &minor); err != nil {
		t.Fatal(err)
	}
	for toolchain, want := range map[string]string{
		"":                               "",
		defaultToolchain:                 "",
		fmt.Sprintf("go1.%d.0", minor+1): "",
		fmt.Sprintf("go1.%d.3", minor-1): "",
		fmt.Sprintf("go1.%d.0", minor-1): "lacks all later fixes",
		fmt.Sprintf("go1.%d.9", minor-2): "no more security fixes",
	} {
		if got := ToolchainWarning(toolchain); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", toolchain, got, want)
		}
	}
}
