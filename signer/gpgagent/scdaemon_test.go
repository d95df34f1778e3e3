package gpgagent_test

import (
	"bufio"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/signer/gpgagent"
)

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "--multi-server") { // gpg-agent has started its scdaemon
		runCard(os.Getenv("GNUPGHOME"))
		return
	}
	m.Run()
}

const (
	ownSerial = "D2760001240103040006000000010000"
	cardPIN   = "123456"
)

var cardKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// card is the state of a simulated OpenPGP card. Tests and the scdaemon share it through a file.
type card struct {
	Serial   string // empty if no card is inserted
	Tries    int
	PIN      string // if it is no longer cardPIN
	Verified bool
	ForceSig bool   // each signature needs the PIN
	Fault    string // after the PIN: a line ERR, "pull", "hang" or "garble"
	PINs     int    // number of PINs received
	Count    int    // of signatures; negative if it cannot be read
	Slot     int    // of the key, if it is not 1
}

func readCard(home string) (c card) {
	data, _ := os.ReadFile(filepath.Join(home, "card"))
	_ = json.Unmarshal(data, &c)
	return c
}

func (c *card) write(home string) {
	data, _ := json.Marshal(c)
	file := filepath.Join(home, "card")
	_ = os.WriteFile(file+".new", data, 0o600)
	_ = os.Rename(file+".new", file) // other connections read it meanwhile
}

// insertCard inserts c, stores the shadowed key stub that gpg --card-status would create,
// and returns the keygrip.
func (a *agent) insertCard(c card) string {
	public, _ := cardKey.Public().(ed25519.PublicKey)
	id := gpgagent.Keygrip(public)
	a.store(id, "(20:shadowed-private-key(3:ecc(5:curve7:Ed25519)(5:flags5:eddsa)(1:q33:@%s)(8:shadowed5:t1-v1(16:%s9:OPENPGP.%d))))", []byte(public), unhex(ownSerial), cmp.Or(c.Slot, 1))
	c.write(a.home)
	return id
}

func (a *agent) changeCard(change func(*card)) {
	c := readCard(a.home)
	change(&c)
	c.write(a.home)
}

func unhex(text string) []byte {
	data, _ := hex.DecodeString(text)
	return data
}

// runCard runs a fake scdaemon. It returns when the agent closes its standard input.
func runCard(home string) {
	s := &scdaemon{home: home, socket: filepath.Join(home, fmt.Sprint("S.card", os.Getpid()))}
	l, err := new(net.ListenConfig).Listen(context.Background(), "unix", s.socket)
	if err != nil {
		panic(err)
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go s.serve(conn, conn)
		}
	}()
	s.serve(os.Stdin, os.Stdout)
}

type scdaemon struct {
	home, socket string
	mu           sync.Mutex  // one signature at a time
	recent       atomic.Bool // the agent has used a command of version 2.3
}

func (s *scdaemon) serve(from io.Reader, out io.Writer) {
	in := bufio.NewScanner(from)
	var data []byte
	for answer := "OK"; ; {
		fmt.Fprintln(out, answer)
		if !in.Scan() {
			return
		}
		c := readCard(s.home)
		command, argument, _ := strings.Cut(in.Text(), " ")
		demand, demands := strings.CutPrefix(argument, "--demand=")
		switch {
		case argument == "socket_name":
			answer = "D " + s.socket + "\nOK"
		case command == "SETDATA":
			answer, data = "OK", unhex(argument)
		case !slices.Contains([]string{"SERIALNO", "KEYINFO", "GETATTR", "PKSIGN"}, command):
			answer = "OK"
		case c.Serial == "", demands && demand != c.Serial:
			answer = "ERR 100696144 No such device <SCD>"
		case command == "SERIALNO":
			answer = "S SERIALNO " + c.Serial + "\nOK"
		case strings.HasPrefix(argument, "SIG-COUNTER") && c.Count < 0:
			answer = "ERR 100663404 Card error <SCD>"
		case strings.HasPrefix(argument, "SIG-COUNTER"):
			answer = fmt.Sprintf("S SIG-COUNTER %d\nOK", c.Count)
		case command == "GETATTR":
			answer = fmt.Sprintf("S CHV-STATUS +1+127+127+127+%d+0+3\nOK", c.Tries)
		case c.Serial != ownSerial:
			answer = "ERR 100663323 Not found <SCD>"
		case command == "KEYINFO":
			s.recent.Store(true)
			answer = fmt.Sprintf("S KEYINFO %s T %s OPENPGP.1 sc\nOK", gpgagent.Keygrip(cardKey.Public()), c.Serial)
		default:
			answer = s.sign(in, out, data[len(data)-64:]) // without the DigestInfo
		}
	}
}

func (s *scdaemon) sign(in *bufio.Scanner, out io.Writer, digest []byte) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := readCard(s.home)
	if !c.Verified || c.ForceSig {
		pin, ok := inquire(in, out, "NEEDPIN ||Please unlock the card")
		if !ok {
			return "ERR 100663573 IPC call has been cancelled <SCD>"
		}
		c.PINs++
		c.Verified = pin == cmp.Or(c.PIN, cardPIN)
		if c.Verified {
			c.Tries = 3
		} else if len(pin) >= len(cardPIN) {
			c.Tries--
		}
	}
	if c.Fault == "pull" {
		c.Serial, c.Verified = "", false
	}
	c.write(s.home)
	switch {
	case c.Fault == "pull":
		return "ERR 100663406 Card removed <SCD>"
	case !c.Verified:
		return "ERR 100663383 Bad PIN <SCD>"
	case c.Fault == "hang":
		in.Scan() // until the agent ends
	case c.Fault == "garble":
		digest = nil
	case c.Fault != "":
		return c.Fault
	}
	if s.recent.Load() { // it announces a touch; an agent before 2.3 would cancel the signature
		inquire(in, out, "POPUPPINPADPROMPT --ack")
		inquire(in, out, "DISMISSPINPADPROMPT")
	}
	c.Count++
	c.write(s.home)
	return "D " + url.PathEscape(string(ed25519.Sign(cardKey, digest))) + "\nOK"
}

func inquire(in *bufio.Scanner, out io.Writer, question string) (answer string, ok bool) {
	fmt.Fprintln(out, "INQUIRE", question)
	for in.Scan() && strings.HasPrefix(in.Text(), "D ") {
		answer = strings.TrimRight(in.Text()[2:], "\x00")
	}
	return answer, in.Text() == "END"
}
