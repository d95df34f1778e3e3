package pacman

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// curlConfig configures the curl program to download as pacman does with libcurl. It also
// makes curl download in parallel, and print one result line for each URL, which [runCurl]
// parses.
const curlConfig = `netrc-optional
anyauth
location
max-redirs = 10
connect-timeout = 10
fail
globoff
silent
parallel
write-out = "%{urlnum} %{exitcode} %{response_code} %{errormsg}\n"
`

// curlStallConfig gives up on a server that has stopped sending, as pacman does without DisableDownloadTimeout.
const curlStallConfig = `speed-limit = 1
speed-time = 10
`

// curlOnlyVariables are environment variables that replace the certificate authorities of
// the curl program. pacman ignores them, so they are removed from curl's environment.
var curlOnlyVariables = []string{"CURL_CA_BUNDLE", "SSL_CERT_DIR", "SSL_CERT_FILE"}

// missingStatuses are the HTTP statuses of a missing file. Amazon S3 answers with 403.
var missingStatuses = []string{"403", "404", "410"}

// Exit codes of curl.
const (
	curlOK          = "0"
	curlNoDirectory = "9" // FTP
	curlHTTPError   = "22"
	curlNoLocalFile = "37"
	curlNoFile      = "78"
)

var curlEscape = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace

// withCurl returns the [downloader] that is used if pacman.conf sets no XferCommand (an
// external download program). pacman uses curl's library, so proxies, .netrc, certificate
// authorities and protocols are the same. noTimeout corresponds to DisableDownloadTimeout.
func withCurl(noTimeout bool) downloader {
	options := curlConfig
	if !noTimeout {
		options += curlStallConfig
	}
	return func(ctx context.Context, transfers []*transfer, limit int64) { runCurl(ctx, options, transfers, limit) }
}

// runCurl downloads all transfers with one curl process, and sets their errors. options is
// text for curl's configuration; --disable keeps curl from also reading the user's .curlrc.
func runCurl(ctx context.Context, options string, transfers []*transfer, limit int64) {
	curl := systemProgram("curl")
	tool := withFileSizeLimit(limit, curl, "--disable", "--config", "-")
	tool.Env = slices.DeleteFunc(os.Environ(), isCurlOnly)
	// The URLs may contain passwords, and other users can read arguments. So curl gets them as its input.
	tool.Stdin = strings.NewReader(options + curlInput(transfers))
	out, _, err := tool.Output(ctx)
	if process.Find(curl) == "" {
		err = errors.New("not found; install it, or set an XferCommand")
	}
	// From here on, err is the reason for a transfer that has no result line. If curl
	// succeeds without printing one, it is too old for the write-out format.
	if err == nil {
		err = errors.New("no result; install version 7.75 or later")
	}
	// Each transfer counts as failed until a line of curl's output gives its result.
	for _, t := range transfers {
		t.err = fmt.Errorf("curl: %w", err)
	}
	for line := range strings.SplitSeq(out, "\n") {
		fields := strings.SplitN(line, " ", 4)
		i, err := strconv.Atoi(fields[0])
		if err != nil || len(fields) != 4 {
			continue
		}
		if i >= 0 && i < len(transfers) {
			transfers[i].err = curlError(fields[1], fields[2], fields[3])
		}
	}
}

func isCurlOnly(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return slices.Contains(curlOnlyVariables, name)
}

func curlInput(transfers []*transfer) string {
	var input strings.Builder
	set := func(name, value string) { fmt.Fprintf(&input, "%s = \"%s\"\n", name, curlEscape(value)) }
	set("parallel-max", strconv.Itoa(parallel))
	set("user-agent", cmp.Or(os.Getenv("HTTP_USER_AGENT"), "pacman")) // pacman sets this variable
	if !strings.HasPrefix(transfers[0].url, "https:") {
		input.WriteString("parallel-immediate\n") // or curl waits to see whether it can multiplex one connection
	}
	for _, t := range transfers {
		set("url", t.url)
		set("output", t.file)
	}
	return input.String()
}

// curlError converts the exit code, HTTP status and message of one result line into an
// error, or nil.
func curlError(code, status, message string) error {
	switch {
	case code == curlOK:
		return nil
	case slices.Contains([]string{curlNoDirectory, curlNoLocalFile, curlNoFile}, code), slices.Contains(missingStatuses, status):
		return installcheck.ErrMissing
	case code == curlHTTPError:
		return fmt.Errorf("%w: HTTP status %s", errRefused, status)
	case strings.Contains(message, "@"): // curl quotes a malformed proxy URL, including its password
		return fmt.Errorf("curl: error %s", code)
	}
	return fmt.Errorf("curl: %s", message)
}
