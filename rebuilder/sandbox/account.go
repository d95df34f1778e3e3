package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Account is the user and host name that a command sees. Some builds write these into their
// output, so they must match those of the distribution's own builders. Empty fields get the
// sandbox's defaults.
type Account struct {
	Name  string // of the user and of the group; also USER and LOGNAME
	Home  string // also HOME; the sandbox does not create it
	Shell string // also SHELL
	Host  string // the host name
}

func (a Account) withDefaults() Account {
	return Account{Name: cmp.Or(a.Name, userName), Home: cmp.Or(a.Home, Home), Shell: cmp.Or(a.Shell, "/bin/sh"), Host: cmp.Or(a.Host, hostName)}
}

func (a Account) validate() error {
	if strings.ContainsAny(a.Name+a.Home+a.Shell+a.Host, ": \n\x00") {
		return fmt.Errorf("account %q is invalid", a)
	}
	return nil
}

// writeHostAccounts writes the passwd, group and hosts files for a command that runs on the
// host's system, without a root directory of its own.
func (s *Slot) writeHostAccounts(spec Spec) error {
	// Look up the uid of the ordinary user, because root has a line of its own in passwd.
	spec.RootInside = false
	id := strconv.FormatUint(uint64(s.seenID(spec)), 10)
	files := map[string]string{
		"passwd": "root:x:0:0:root:" + Home + ":/bin/sh\n" + userName + ":x:" + id + ":" + id + "::" + Home + ":/bin/sh\nnobody:x:65534:65534::/nonexistent:/bin/false\n",
		"group":  "root:x:0:\n" + userName + ":x:" + id + ":\nnogroup:x:65534:\n",
		"hosts":  hostsFile,
	}
	for name, content := range files {
		if err := s.writeEtc(spec, filepath.Join(s.etc, name), content); err != nil {
			return err
		}
	}
	return nil
}

// writeEtc writes the host file name, which will be mounted read-only in /etc. With
// spec.Uniform it makes the build the file's owner. At the isolation level userns the build
// appears to own it anyway, so the levels then agree.
func (s *Slot) writeEtc(spec Spec, name, content string) error {
	if err := writeFile(name, content); err != nil || !spec.Uniform {
		return err
	}
	return s.Lend(name)
}

// accountArgs writes copies of the root directory's passwd and group files with the
// command's account added, and of its hosts file if the host name is not the default. It
// returns the bubblewrap arguments that mount the copies below top, the path at which the
// root directory is assembled.
func (s *Slot) accountArgs(top string, spec Spec) ([]string, error) {
	a, id := spec.Account.withDefaults(), strconv.FormatUint(uint64(s.seenID(spec)), 10)
	lines := map[string]string{
		"passwd": a.Name + ":x:" + id + ":" + id + "::" + a.Home + ":" + a.Shell + "\n",
		"group":  a.Name + ":x:" + id + ":\n",
	}
	if a.Host != hostName {
		lines["hosts"] = "127.0.1.1 " + a.Host + "\n"
	}
	var args []string
	for _, name := range sortedKeys(lines) {
		original, err := os.ReadFile(filepath.Join(spec.Root, "etc", name))
		if name == "hosts" && errors.Is(err, fs.ErrNotExist) {
			continue // nothing can be mounted there
		}
		if err != nil {
			return nil, fmt.Errorf("reading the users of a build environment: %w", err)
		}
		content := string(original) + lines[name]
		// The first matching line wins, so put ours first if there may be a conflict: many
		// images have a user with uid 1000, and a package may have added this name.
		if spec.Image != nil || strings.Contains("\n"+string(original), "\n"+a.Name+":") {
			content = lines[name] + string(original)
		}
		copyPath := filepath.Join(s.etc, "root-"+name)
		if err := s.writeEtc(spec, copyPath, content); err != nil {
			return nil, err
		}
		args = append(args, "--ro-bind", copyPath, top+"/etc/"+name)
	}
	return args, nil
}
