package signstar_test

import (
	"bytes"
	"context"
	"crypto/sha512"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/client/signstar"
	"github.com/reprosign/reprosign/internal/client/signstar/signstartest"
)

// sample has the state that Signstar's own tests expect for sampleText.
var sample = `{"version":"1.0.0","required":{"input":{"type":"sha2-0.11-SHA512-state","content":[` +
	`8,201,188,243,103,230,9,106,59,167,202,132,133,174,103,187,43,248,148,254,114,243,110,60,241,54,29,95,58,245,79,165,` +
	`209,130,230,173,127,82,14,81,31,108,62,43,140,104,5,155,107,189,65,251,171,217,131,31,121,33,126,19,25,205,224,91,` +
	`0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,19,116,104,105,115,32,105,115,32,115,97,109,112,108,101,32,116,101,120,116` + strings.Repeat(",0", 108) +
	`]},"output":{"type":"OpenPGPv4"}},"optional":{"request-time":1728913277,"XHy1dHj":{"any":[null]},"file-name":null}}`

const sampleText = "this is sample text"

func read(request string) (signstar.Request, error) {
	return signstar.ReadRequest(context.Background(), strings.NewReader(request))
}

func TestAStateFinishesToTheDigestOfItsFile(t *testing.T) {
	t.Parallel()
	requests := map[string]string{sampleText: sample}
	for _, size := range []int{0, 1, 111, 112, 127, 128, 129, 70000} {
		file := strings.Repeat("x", size)
		requests[file] = string(signstartest.Request(t, "file", []byte(file)))
	}
	for file, request := range requests {
		_, state, _ := attest.HashArtifact(strings.NewReader(file), "file", "file")
		r, err := read(request)
		if err != nil || r.SHA512 != sha512.Sum512([]byte(file)) || !bytes.Equal(r.State, state) {
			t.Errorf("%d bytes: digest %v, error %v", len(file), r.SHA512, err)
		}
	}
}

func TestARequestIsReadStrictly(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ from, to, reason string }{
		{`"1.0.0"`, `"1.2.0-rc.1+b"`, ""},
		{`"file-name":null`, `"file-name":7`, ""},
		{sample, " \n", "empty"},
		{sample, sample + strings.Repeat(" ", signstar.MaxRequest), "more than"},
		{sample, "!<arch>\n", "not a JSON object; send the output of signstar-request-signature prepare"},
		{sample, "{hello}", "signstar-request-signature prepare"},
		{sample, sample + sample, "invalid after byte"},
		{sample, sample[:99], "cut off"},
		{`"1.0.0"`, `"2.0.0","new":1`, `version "2.0.0"`},
		{`"1.0.0"`, `"1"`, "version"},
		{`"1.0.0"`, `"1.0.0","version":"1.0.0"`, "appears twice"},
		{`"optional"`, `"Optional"`, "unknown"},
		{`"output"`, `"key":"other","output"`, "unknown"},
		{sample[strings.Index(sample, `,"optional"`):], "}", "optional is missing"},
		{"0.11", "0.12", "input.type"},
		{"OpenPGPv4", `OpenPGPv6\u001b`, `"OpenPGPv6\x1b"`},
		{"[8,", "[", "207 numbers"},
		{"[8,", "[256,", "256"},
		{"[8,", "[-1,", "-1"},
		{"[8,", "[8.5,", "8.5"},
		{"[8,", "[null,", "null"},
		{"[8,", `["8",`, "string"},
		{"0,19,", "0,128,", "128 bytes in the buffer"},
		{"0,19,", "0,18,", "not zero"},
		{"0,19,", "1,19,", "larger than any file"},
		{"91,0,0,0,0,0,0,0,0", "91,0,0,0,0,0,0,0,1", "larger than any file"},
	} {
		_, err := read(strings.Replace(sample, c.from, c.to, 1))
		if (err == nil) != (c.reason == "") || err != nil && !strings.Contains(err.Error(), c.reason) {
			t.Errorf("with %.40q: error %v, expected %q", c.to, err, c.reason)
		}
	}
}

func TestAClientThatSendsNothingIsGivenUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		input, client := io.Pipe()
		defer client.Close()
		if _, err := signstar.ReadRequest(t.Context(), input); err == nil || !strings.Contains(err.Error(), "did not end") {
			t.Errorf("error %v, expected a timeout", err)
		}
	})
}

func FuzzReadRequest(f *testing.F) {
	f.Add(sample)
	f.Fuzz(func(t *testing.T, request string) {
		r, err := read(request)
		if err != nil {
			if strings.ContainsAny(err.Error(), "\x1b\n") {
				t.Errorf("control character in %q", err)
			}
			return
		}
		var size int64
		for _, b := range r.State[attest.StateSize-8:] {
			size = size<<8 | int64(b)
		}
		if err := r.State.Check(attest.Artifact{Size: size, SHA512: r.SHA512}); err != nil {
			t.Error(err)
		}
	})
}
