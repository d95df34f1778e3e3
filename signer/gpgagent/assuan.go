package gpgagent

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/signer/key"
)

// maxRedirect is the largest size in bytes of a file that names a socket, as in libassuan.
const maxRedirect = 511

// dial connects to the agent's socket. The error wraps key.ErrUnavailable.
func dial(ctx context.Context, socket string) (net.Conn, error) {
	socket, err := redirected(socket)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", key.ErrUnavailable, err)
	}
	// Connecting to a local socket does not block. With ctx's deadline, the dialer could
	// time out before ctx reports it, and the error would blame the agent.
	conn, err := new(net.Dialer).DialContext(context.WithoutCancel(ctx), "unix", socket)
	switch {
	case err == nil:
		return conn, nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return nil, fmt.Errorf("%w: gpg-agent is not running; start it with gpgconf --launch gpg-agent, or under systemd start reprosign-gpg-agent.service (%w)", key.ErrUnavailable, err)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("%w: this user may not open %s; run gpg-agent and the signer as the same user", key.ErrUnavailable, socket)
	default:
		return nil, fmt.Errorf("%w: connecting to gpg-agent: %w", key.ErrUnavailable, err)
	}
}

// redirected returns the path of the real socket. On file systems without sockets, GnuPG
// puts a regular file at path that names the socket. Otherwise the result is path itself.
func redirected(path string) (string, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return path, nil //nolint:nilerr // connecting gives the reason
	}
	data, err := userfile.ReadFile(path, maxRedirect)
	target, found := strings.CutPrefix(string(data), "%Assuan%\nsocket=")
	target = strings.TrimSuffix(target, "\n")
	if err != nil || !found || target == "" || strings.Contains(target, "\n") {
		return "", fmt.Errorf("%s is neither a socket nor a readable file that names one; gpgconf --list-dirs agent-socket prints the right path", path)
	}
	return os.ExpandEnv(target), nil
}

// Limits on the agent's responses.
const (
	maxLine  = 1002     // bytes with the line end, as in the Assuan protocol
	maxLines = 256      // in the answer to one command
	maxData  = 16 << 10 // bytes in the answer to one command; an RSA key has about 1 KiB
)

var errProtocol = errors.New("not an answer of gpg-agent")

// session is one connection to gpg-agent, in GnuPG's line-based Assuan protocol. The agent
// responds to a command with status lines (S), data lines (D) and requests for more data
// (INQUIRE), and ends with OK or ERR. A session is not safe for concurrent use.
type session struct {
	in  *bufio.Reader
	out io.Writer
}

func newSession(conn io.ReadWriter) *session {
	return &session{in: bufio.NewReaderSize(conn, maxLine), out: conn}
}

// reply is the response to a command that succeeded.
type reply struct {
	data   []byte
	status map[string]string // the last line for each keyword
}

// inquirer returns the data for an inquiry from the agent, such as "PASSPHRASE". An error
// cancels the command.
type inquirer func(question string) ([]byte, error)

// command sends line and reads the response, calling inquire for each inquiry. It returns
// the error of inquire if that failed, or an [agentError] if the agent sent one. After any
// other error the session is unusable.
func (s *session) command(line string, inquire inquirer) (reply, error) {
	if _, err := io.WriteString(s.out, line+"\n"); err != nil {
		return reply{}, err
	}
	return s.read(inquire)
}

// read reads the response to a command, or the agent's greeting.
func (s *session) read(inquire inquirer) (reply, error) {
	r := reply{status: map[string]string{}}
	// inquireErr is returned once the agent has ended its response.
	var inquireErr error
	for range maxLines {
		line, err := s.in.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			return reply{}, fmt.Errorf("%w: line of more than %d bytes", errProtocol, maxLine)
		}
		if err != nil {
			return reply{}, fmt.Errorf("reading the answer: %w", err)
		}
		switch word, rest, _ := strings.Cut(string(line[:len(line)-1]), " "); {
		case (word == "OK" || word == "ERR") && inquireErr != nil:
			return reply{}, inquireErr
		case word == "OK":
			return r, nil
		case word == "ERR":
			return reply{}, parseAgentError(rest)
		case word == "S":
			keyword, value, _ := strings.Cut(rest, " ")
			r.status[keyword] = value
		case word == "D":
			data, err := url.PathUnescape(rest)
			r.data = append(r.data, data...)
			if err != nil || len(r.data) > maxData {
				return reply{}, fmt.Errorf("%w: data with a wrong escape, or of more than %d bytes", errProtocol, maxData)
			}
		case word == "INQUIRE":
			var data []byte
			if inquireErr == nil {
				data, inquireErr = callInquirer(inquire, rest)
			}
			if err := s.respond(data, inquireErr == nil); err != nil {
				return reply{}, err
			}
		case word != "" && word[0] != '#':
			return reply{}, fmt.Errorf("%w: line that begins with %.20q", errProtocol, word)
		}
	}
	return reply{}, fmt.Errorf("%w: more than %d lines", errProtocol, maxLines)
}

func callInquirer(inquire inquirer, question string) ([]byte, error) {
	if inquire == nil {
		return nil, unexpected(question)
	}
	return inquire(question)
}

func unexpected(question string) error {
	return fmt.Errorf("%w: unexpected question %.40q", errProtocol, question)
}

// respond sends data in reply to an inquiry, or cancels the inquiry if agree is false. data
// must have at most [MaxPIN] bytes, so that it fits in one line.
func (s *session) respond(data []byte, agree bool) error {
	text := bytes.NewBuffer(make([]byte, 0, maxLine))
	if len(data) > 0 {
		text.WriteString("D ")
		for _, c := range data {
			if c == '%' || c < ' ' {
				fmt.Fprintf(text, "%%%02X", c)
			} else {
				text.WriteByte(c)
			}
		}
		text.WriteByte('\n')
	}
	if agree {
		text.WriteString("END\n")
	} else {
		text.WriteString("CAN\n")
	}
	defer clear(text.Bytes())
	_, err := s.out.Write(text.Bytes())
	return err
}

// The libgpg-error codes, and one error source, that this package treats specially.
const (
	codeBadPassphrase = 11
	codeNoSecretKey   = 17
	codeNotFound      = 27
	codeNotSupported  = 60
	codeTimeout       = 62
	codeNoPinentry    = 85
	codePinentry      = 86
	codeBadPIN        = 87
	codeCancelled     = 99
	codeNoSCDaemon    = 119
	codePINBlocked    = 130
	codeConditions    = 131
	codeNoPassphrase  = 177
	codeForbidden     = 251
	// ENOENT; bit 15 marks a system error.
	codeNoFile = 1<<15 | 81

	sourcePinentry = 5
)

// agentError is an ERR line from the agent, with its libgpg-error source and code.
type agentError struct {
	source, code uint64
	text         string
}

// Error implements error.
func (r agentError) Error() string { return "gpg-agent says: " + r.text }

func (r agentError) is(codes ...uint64) bool { return slices.Contains(codes, r.code) }

func parseAgentError(line string) error {
	number, text, _ := strings.Cut(line, " ")
	n, err := strconv.ParseUint(number, 10, 32)
	if err != nil {
		return fmt.Errorf("%w: error with the number %.20q", errProtocol, number)
	}
	// libgpg-error packs the source into bits 24 to 30, and the code into the low 16 bits.
	return agentError{source: n >> 24 & 0x7f, code: n & 0xffff, text: words.Plain(text)}
}

// agentErrorIn returns the agentError that err wraps. The result's code is 0 if there is
// none.
func agentErrorIn(err error) agentError {
	r, _ := errors.AsType[agentError](err)
	return r
}
