package localbuild

import (
	"os/user"
	"strings"
	"testing"
)

func TestAdviceNamesWhatTheMachineLacks(t *testing.T) {
	const ids = "ann:100000:65536"
	for _, c := range []struct {
		advice  func(host) string
		missing string
		files   map[string]string
		want    string
	}{
		{host.namespaceAdvice, "bwrap", nil, "install the package bubblewrap"},
		{host.namespaceAdvice, "", map[string]string{"/proc/sys/kernel/apparmor_restrict_unprivileged_userns": "1"}, "AppArmor"},
		{host.namespaceAdvice, "", map[string]string{"/proc/sys/kernel/unprivileged_userns_clone": "0"}, "unprivileged_userns_clone=1"},
		{host.namespaceAdvice, "", map[string]string{"/proc/sys/user/max_user_namespaces": "0"}, "max_user_namespaces="},
		{host.namespaceAdvice, "", nil, "container"},
		{host.subordinateAdvice, "newuidmap", nil, "package uidmap"},
		{host.subordinateAdvice, "", map[string]string{"/etc/subuid": "jo" + ids, "/etc/subgid": ids}, "usermod"},
		{host.subordinateAdvice, "", map[string]string{"/etc/subuid": "bob:1:1\n" + ids, "/etc/subgid": "1000:100000:65536"}, ""},
	} {
		got := c.advice(host{
			user: user.User{Uid: "1000", Username: "ann"},
			has:  func(program string) bool { return program != c.missing },
			read: func(file string) string { return c.files[file] },
		})
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
