package bus_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAClusterAdmitsOnlyItsOwnHostsAmongThoseOfTheCA(t *testing.T) {
	t.Parallel()
	ca := bustest.NewCA(t)
	o := bus.HostOptions{Name: "one", CAFile: ca.File, Route: postgrestest.Address(t), Routes: []string{strings.Replace(postgrestest.Address(t), "127.0.0.1", "localhost", 1)}}
	o.Listen = postgrestest.Address(t)
	o.TLSCert, o.TLSKey = ca.Issue(t, "localhost")
	text, _, _ := strings.Cut(testkit.Must(bus.HostConfig(o)), "include ")
	bustest.NATS(t, text)
	const hello = `CONNECT {"name":"two","cluster":"reprosign"}` + "\r\n"
	for _, test := range []struct {
		issuer      *bustest.CA
		host, hello string
		admitted    bool
	}{
		{ca, "localhost", hello, true},
		{ca, "printer.example.org", hello, false},
		{ca, "printer.example.org", "", false},
		{bustest.NewCA(t), "localhost", hello, false},
	} {
		pair := testkit.Must(tls.LoadX509KeyPair(test.issuer.Issue(t, test.host)))
		conn := tls.Client(testkit.Must(net.Dial("tcp", o.Route)), &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true})
		fmt.Fprint(conn, test.hello, "PING\r\n")
		answered := false
		for lines := bufio.NewScanner(conn); !answered && lines.Scan(); {
			answered = lines.Text() == "PONG"
		}
		conn.Close()
		if answered != test.admitted {
			t.Errorf("%s with %q: admitted is %v", test.host, test.hello, answered)
		}
	}
}
