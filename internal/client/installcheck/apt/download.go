package apt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// apt notifies a JSON hook of its progress over a socket. This file implements version 0.1
// of the protocol in apt's doc/json-hooks-protocol.md: the hook answers apt's first message
// with helloReply, and endOfWork is the method of the notification that apt sends when it
// is done.
const (
	helloReply = `{"jsonrpc":"2.0","id":0,"result":{"version":"0.1"}}` + "\n\n"
	endOfWork  = "org.debian.apt.hooks.install.post"
)

// downloadOnly matches the flags that ask apt only to download. It can also match another
// flag that contains a d, which only causes a needless refresh of the stored evidence.
var downloadOnly = regexp.MustCompile(`^-[a-zA-Z]*d|^--download-only`)

// AwaitDownload handles one call of a JSON hook, which apt makes at each step of an
// installation. It reports whether apt has finished its work and appears to run in
// download-only mode. The caller then stores the packages' evidence, so that they can later
// be installed offline.
func AwaitDownload(ctx context.Context, scratch installcheck.Scratch) (bool, error) {
	descriptor, err := strconv.Atoi(os.Getenv("APT_HOOK_SOCKET"))
	if err != nil {
		return false, errors.New("only apt runs this hook")
	}
	socket := os.NewFile(uintptr(descriptor), "apt")
	defer socket.Close()
	finished, err := readNotifications(socket)
	if err != nil {
		return false, fmt.Errorf("reading what apt has done: %w", err)
	}
	if !finished {
		return false, nil
	}
	return findCaller().onlyDownloads(ctx, scratch)
}

// onlyDownloads reports whether the command line matches downloadOnly or, for apt and
// apt-get, APT::Get::Download-Only is set.
func (c caller) onlyDownloads(ctx context.Context, scratch installcheck.Scratch) (bool, error) {
	if slices.ContainsFunc(c.args, downloadOnly.MatchString) {
		return true, nil
	}
	if !c.isApt() {
		return false, nil
	}
	answer, err := c.runAptConfig(ctx, scratch, "shell", "value", "APT::Get::Download-Only/b")
	if installcheck.IsDiskFault(err) {
		return false, nil // this hook also runs after a removal, and could store no evidence anyway
	}
	return answer == "value='true'\n", err
}

// readNotifications reads until apt closes the connection, and reports whether apt has finished its work.
func readNotifications(apt io.ReadWriter) (finished bool, _ error) {
	messages := jsontext.NewDecoder(io.LimitReader(apt, maxInput), jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	greeted := false
	for {
		var message struct {
			Method string `json:"method"`
		}
		err := json.UnmarshalDecode(messages, &message)
		if errors.Is(err, io.EOF) {
			return finished, nil
		}
		if err != nil {
			return false, err
		}
		finished = finished || message.Method == endOfWork
		if greeted {
			continue
		}
		if _, err := io.WriteString(apt, helloReply); err != nil {
			return false, err
		}
		greeted = true
	}
}
