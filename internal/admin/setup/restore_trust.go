package setup

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// Party identifies a machine by the most trusted of its roles that have a key in the
// policy.
type Party string

// The parties, the most trusted first. Other roles count as NoParty, because they have no
// key to sign statements: a witness signs only checkpoints, and monitors and bus hosts sign
// nothing.
const (
	CoordinatorParty Party = coordinatorName
	SignerParty      Party = signerName
	RebuilderParty   Party = rebuilderName
	PublisherParty   Party = publisherName
	NoParty          Party = ""
)

// Party returns the machine's party, and the file with its key. The file is empty if the settings name none.
func (e Existing) Party() (party Party, keyFile string) {
	for _, p := range []struct {
		party                             Party
		settings, setting, credentialFile string
	}{
		{CoordinatorParty, coordinatorName, "opening_key", "opening.pem"},
		{SignerParty, signerName, "key", statementFile},
		{RebuilderParty, rebuilderName, "key", "attestation.pem"},
		// the settings of the systemd unit reprosign-rebuilder@1
		{RebuilderParty, rebuilderName + "-1", "key", "attestation.pem"},
		{PublisherParty, strings.TrimSuffix(commandSettings, settingsSuffix), "key", "publisher.pem"},
	} {
		if e.has(p.settings) {
			return p.party, e.keyFile(p.party, p.settings, p.setting, p.credentialFile)
		}
	}
	return NoParty, ""
}

// RebuilderKey returns the file with the key of the machine's rebuilder, or "" if it has no rebuilder.
func (e Existing) RebuilderKey() string {
	process := strings.TrimSuffix(filepath.Base(e.rebuilderFile()), settingsSuffix)
	return e.keyFile(RebuilderParty, process, "key", "attestation.pem")
}

// keyFile returns the file that a setting of process names. If the setting names a systemd
// credential, keyFile returns the file from which the unit loads it, which is
// credentialFile in the party's private directory.
func (e Existing) keyFile(party Party, process, setting, credentialFile string) string {
	file := e.inputPath(process, setting)
	if strings.HasPrefix(file, "credential:") {
		return e.Private(string(party), credentialFile)
	}
	return file
}

// Programs returns the entries of a settings file that could run or load a program of its
// author's choice, so that a restore can show them before it trusts a backup. name is the
// file's path relative to p, the place for which it was written, and text is its content.
// The result is empty for files as init and join write them, except for the code of a
// signing device. If text cannot be parsed, all its lines are returned.
//
// A setting for the go command or for diffoscope is not returned if it names the program
// that this machine has installed.
func (p Place) Programs(name string, text []byte) []string {
	var values map[string]any
	var processes processesDocument
	text = savedtext.Decode(text)
	err := toml.Unmarshal(text, &values)
	if err == nil && name == ProcessesFile {
		err = toml.Unmarshal(text, &processes)
	}
	if err != nil {
		return strings.Split(string(text), "\n") // A more lenient reader may find anything in it.
	}
	found := p.programSettings("", values)
	for _, process := range processes.Processes {
		if !p.isStandardProcess(process) {
			found = append(found, fmt.Sprintf("%s %q", process.Program, process.Args))
		}
	}
	return found
}

// programSettings returns the settings in the TOML value that name a program, searching
// recursively. name is the dotted name of value.
func (p Place) programSettings(name string, value any) (found []string) {
	switch value := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			// The programs ignore the case of names.
			found = append(found, p.programSettings(strings.TrimPrefix(name+"."+strings.ToLower(key), "."), value[key])...)
		}
	case []any:
		for _, item := range value {
			found = append(found, p.programSettings(name, item)...)
		}
	case string:
		if p.namesProgram(name, value) {
			found = append(found, fmt.Sprintf("%s = %q", name, value))
		}
	}
	return found
}

// namesProgram reports whether value makes setting run or load code. This machine's own go and
// diffoscope do not count.
func (p Place) namesProgram(setting, value string) bool {
	switch setting {
	case "golang.go":
		return value != "" && !p.isInstalled("go", value)
	case "diffoscope.program":
		return value != "" && value != "auto" && !p.isInstalled("diffoscope", value)
	case "hsm": // the device in init's [Answers]
		return Answers{HSM: value}.Kind().Device().RunsCode
	default:
		namesCode := func(d settings.Device) bool { return d.RunsCode && d.Setting == setting }
		return value != "" && slices.ContainsFunc(settings.Devices(), namesCode)
	}
}

// isInstalled reports whether file is the place of program in PATH, or in the distribution's
// package. A file in p never is, because a restore maps it to a file from the backup.
func (p Place) isInstalled(program, file string) bool {
	return (file == process.Find(program) || file == "/usr/bin/"+program) && !p.Contains(file)
}

// isStandardProcess reports whether process has a command line of the kind that init and
// join write, or is a service without arguments. Other arguments could override the
// settings, or name a settings file that has not been checked.
func (p Place) isStandardProcess(process Process) bool {
	args := process.Args
	if process.Program == softHSMProgram {
		// args[2] is the value of --listen, which may be any address.
		return len(args) > 2 && slices.Equal(args, p.softHSMArgsAt(args[2]))
	}
	services := []string{"reprosign-coordinator", "reprosign-dashboard", "reprosign-rebuilder", "reprosign-signer"}
	if len(args) == 0 {
		return slices.Contains(services, process.Program)
	}
	file := process.settings()
	name := path.Base(file)
	if file != p.Public(name) {
		return false
	}
	if process.Program == natsProgram {
		return slices.Equal(args, []string{"--config", p.Public(natsSettings)})
	}
	command := append([]string{process.Program}, args...)
	services = append(services, "reprosign "+busName, "reprosign "+witnessName, "reprosign log "+monitorName)
	return IsSettings(name) && slices.ContainsFunc(services, func(service string) bool {
		return slices.Equal(command, append(strings.Fields(service), "--config", file))
	})
}
