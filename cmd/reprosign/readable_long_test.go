//go:build long

package main

import (
	"io"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
)

func TestLongBuildRefusesAPackageThatPublishWouldRefuse(t *testing.T) {
	t.Parallel()
	build := func(depends string) localBuild {
		r := gitsourcetest.New(t, map[string]string{
			".reprosign.yaml": "name: hello\ncommand: cp packed hello_1.0_all.deb\noutputs: ['*.deb']\n",
			"packed":          string(debOf(t, "Package: hello\nVersion: 1.0\nArchitecture: all\nDepends: "+depends+"\n")),
		})
		return buildLocally(t.Context(), t, io.Discard, r.Dir)
	}
	build("good >= 1.0").expect(t, failure.Refused, "publish would refuse hello_1.0_all.deb", `in the field Depends; write "good (>= 1.0)"`)
	build("good (>= 1.0)").expect(t, failure.OK)
}
