package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
)

const (
	// repeatAdvice ends the advice after a failed upload. It names no command, because
	// several commands upload.
	repeatAdvice = "then run this command again to repeat the upload"

	// maxMessages is how many bytes of a tool's standard error are kept.
	maxMessages = 64 << 10
	// maxMessageLines is how many of those lines an error shows.
	maxMessageLines = 12
)

var (
	// linePrefix matches the times, levels and labels with which rclone and git begin a message.
	linePrefix = regexp.MustCompile(`^(\d{4}/\d\d/\d\d \d\d:\d\d:\d\d |(remote|error|fatal|ERROR |CRITICAL):[\s:]*|Attempt \d+/\d+ failed with \d+ errors and: |` +
		`Failed to \w+( with \d+ errors: last error was)?: |! \[[a-z ]+\] +\S+ -> )+`)
	// noiseLine matches the messages that say nothing about the cause of a failure.
	noiseLine = regexp.MustCompile(`^(To \S+$|hint:|failed to push some refs|NOTICE: Config file .* not found)`)
)

// findTool returns the path of git or rclone.
func findTool(name string) (string, error) {
	path := process.Find(name)
	if path == "" {
		return "", failure.Advise(fmt.Errorf("%s is not in PATH", name), "install %s", name)
	}
	return path, nil
}

// toolError is a failure of git or rclone.
type toolError struct {
	messages string // the tool's standard error, which includes the host's messages
	cause    error
}

func (e *toolError) Error() string {
	if e.messages == "" {
		return e.cause.Error()
	}
	return e.messages
}

func (e *toolError) Unwrap() error { return e.cause }

// runTool runs a tool. If the tool fails, the error is a *toolError, unless ctx has
// ended or the tool was killed after timeout. A timeout of zero sets no limit.
func runTool(ctx context.Context, tool process.Tool, timeout time.Duration) error {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, errTimedOut(timeout))
		defer cancel()
	}
	stderr := &cappedBuffer{limit: maxMessages}
	tool.Stderr = stderr
	err := tool.Run(ctx)
	if err == nil || ctx.Err() != nil {
		return err
	}
	return &toolError{messages: tidyMessages(stderr.lines()), cause: err}
}

func errTimedOut(timeout time.Duration) error {
	return failure.Advise(failure.Newf(failure.Timeout, "the host has not finished the transfer within %v", timeout),
		"run this command again when the host responds; if the transfer is only slow, pass a longer --timeout")
}

// tidyMessages returns the last distinct messages of a tool's standard error as one line.
// It removes control characters, and the user and password from URLs.
func tidyMessages(stderr string) string {
	var lines []string
	for line := range strings.Lines(stderr) {
		line = words.Plain(strings.TrimSpace(line))
		line = linePrefix.ReplaceAllString(line, "")
		line = urlPassword.ReplaceAllString(line, "://")
		line = strings.TrimSuffix(line, ".")
		isRepeated := slices.ContainsFunc(lines, func(earlier string) bool { return strings.HasSuffix(earlier, line) })
		if line != "" && !isRepeated && !noiseLine.MatchString(line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-maxMessageLines):], "; ")
}

// cappedBuffer keeps the first limit bytes that are written to it, and discards the rest.
type cappedBuffer struct {
	limit    int
	kept     bytes.Buffer
	overflow bool
}

// Write implements io.Writer.
func (b *cappedBuffer) Write(data []byte) (int, error) {
	room := b.limit - b.kept.Len()
	if len(data) > room {
		b.overflow = true
	}
	b.kept.Write(data[:min(room, len(data))])
	return len(data), nil
}

// lines returns the kept bytes without a line that was cut off, in which a password could go unrecognized.
func (b *cappedBuffer) lines() string {
	text := b.kept.String()
	if b.overflow {
		return text[:strings.LastIndexByte(text, '\n')+1]
	}
	return text
}

// whole returns all that was written, or an error if that was more than the limit.
func (b *cappedBuffer) whole() (string, error) {
	if b.overflow {
		return "", fmt.Errorf("the list of files has more than %d bytes", b.limit)
	}
	return b.kept.String(), nil
}

// adviseOnTool adds advice to err if a tool has failed. An interruption needs no advice.
func adviseOnTool(err error, advice string) error {
	if _, ok := errors.AsType[*toolError](err); !ok {
		return err
	}
	return failure.Advise(err, "%s", advice)
}

// asLines returns a reader of the items, one on each line.
func asLines(items []string) io.Reader { return strings.NewReader(strings.Join(items, "\n") + "\n") }
