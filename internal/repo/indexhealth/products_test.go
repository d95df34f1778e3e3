package indexhealth_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
)

// parsePackages parses words of the form NAME or NAME/SOURCE, which may end in =VERSION.
func parsePackages(text string) []indexhealth.Package {
	var packages []indexhealth.Package
	for word := range strings.FieldsSeq(text) {
		word, version, _ := strings.Cut(word, "=")
		name, source, _ := strings.Cut(word, "/")
		packages = append(packages, indexhealth.Package{Name: name, Source: cmp.Or(source, name), Version: version})
	}
	return packages
}

func TestAReleasedProductNeedsAPackageInEachFormat(t *testing.T) {
	t.Parallel()
	const noIndex = "-"
	for _, test := range []struct {
		name, products, debs, rpms string
		want                       []string
	}{
		{"before the first release", "widget", "", "", nil},
		{"both formats", "widget", "widget widget-keyring", "widget widget-keyring/widget", nil},
		{"no index for rpm", "widget", "widget widget-keyring", noIndex, nil},
		{"no rpm at all", "widget", "widget widget-keyring", "", []string{"warning: no rpm of widget"}},
		{"no deb at all", "widget", "", "widget", []string{"warning: no deb of widget"}},
		{"only the keyring rpm", "widget", "widget", "widget-keyring/widget", []string{"warning: no rpm of widget other than the keyring package"}},
		{"only the keyring deb", "widget", "widget-keyring", noIndex, []string{"warning: no deb of widget other than the keyring package"}},
		{"a keyring named after the log", "widget", "widget", "log-keyring/widget", []string{"warning: no rpm of widget other than the keyring package"}},
		{"a product named like a keyring", "gnome-keyring", "gnome-keyring", "gnome-keyring", nil},
		{"packages named after the product", "widget", "widget-server", "libwidget/widget", nil},
		{"another spelling in the policy", "My_Widget", "my-widget", "", []string{"warning: no rpm of My_Widget"}},
		{"a second product before its first release", "widget gadget", "widget", "widget", nil},
		{"a second product without an rpm", "widget gadget", "widget gadget", "widget", []string{"note: no rpm of gadget"}},
		{"a product named after another", "widget widget-pro", "widget widget-pro-data", "widget", []string{"note: no rpm of widget-pro"}},
		{"a source named after a product", "widget", "widget", "tool/widget-tools", []string{"note: no rpm of widget"}},
		{"a source without tag keys", "widget", "tool", "", nil},
		{"a pattern", "*", "widget widget-data", "", []string{"warning: no rpm of the sources *"}},
		{"the rpms have ended", "widget", "widget=1.9 widget=1.10", "widget=1.9-1", []string{"note: no rpm of widget 1.10"}},
		{"only the keyring rpm goes on", "widget", "widget=2", "widget=1-1 widget-keyring/widget=2-1", []string{"note: no rpm of widget 2"}},
		{"the debs have ended", "widget", "widget=1.0", "widget=1.0.1-1", []string{"note: no deb of widget 1.0.1-1"}},
		{"two spellings of one release", "widget", "widget=1.2~rc-1", "widget=1:1.2.0~rc_1-1.el9", nil},
		{"a pattern with several versions", "*", "widget=2 gadget=1", "gadget=1-1", nil},
		{"a pattern beside a product", "* widget", "widget widget-keyring", "widget", nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			suite := &policy.Suite{Name: "stable"}
			for source := range strings.FieldsSeq(test.products) {
				suite.Tags = append(suite.Tags, policy.TagRule{Source: source})
			}
			listed := map[policy.IndexFormat][]indexhealth.Package{policy.IndexApt: parsePackages(test.debs)}
			if test.rpms != noIndex {
				listed[policy.IndexRPM] = parsePackages(test.rpms)
			}
			var got []string
			for _, gap := range indexhealth.FindGaps(suite, listed) {
				f := gap.Finding()
				missing, _, _ := strings.Cut(strings.TrimPrefix(f.Text, "suite stable has "), ", so")
				got = append(got, string(f.Level)+": "+missing)
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestAReleaseLeavesBehindTheOlderPackagesOfAnIndexThatLacksIt(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, products, published, listed string
		want                              []int
	}{
		{"the same release", "widget", "widget=1:2.0.6", "widget=2.0.5-1 widget=2.0.6-1", nil},
		{"an older release", "widget", "widget=2.0.6", "widget=2.0.4-1 widget=2.0.5-1", []int{0, 1}},
		{"a later release", "widget", "widget=2.0.6", "widget=2.0.5-1 widget=2.1-1", nil},
		{"a later major version", "widget", "widget=1.1", "widget=1.0-1 widget=2.0-1", []int{0}},
		{"only later releases", "widget", "widget=1.1", "widget=2.0-1", nil},
		{"the keyring package", "widget", "widget-keyring=2.0", "widget=1.0 widget-keyring=2.0", []int{0}},
		{"another product", "widget gadget", "gadget=2.0", "widget=1.0-1", nil},
		{"no product", "widget", "tool=2.0", "tool=1.0-1", nil},
		{"a pattern", "*", "widget=2.0", "gadget=1.0-1 widget=1.0-1", []int{1}},
	} {
		suite := &policy.Suite{}
		for source := range strings.FieldsSeq(test.products) {
			suite.Tags = append(suite.Tags, policy.TagRule{Source: source})
		}
		if got := indexhealth.FindLeftBehind(suite, parsePackages(test.listed), parsePackages(test.published)[0]); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

func TestOnlyAnOrdinaryPackageOfTheFormatIsAFileOfTheProduct(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]bool{
		"widget-2-1.x86_64.rpm": true, "widget_2_amd64.deb": false, "widget-2-1.src.rpm": false, "widget-keyring-2-1.noarch.rpm": false,
	} {
		if got := indexhealth.IsProductFile(name, "widget", ".rpm"); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}
