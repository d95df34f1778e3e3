package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// requestOf returns the file with a party's join request, which has the name and public
// keys that the admins add to the policy.
func (p Place) requestOf(role string) string {
	if role == rebuilderName {
		return p.Public(requestFile)
	}
	return p.Public(role + "-" + requestFile)
}

// requestFile describes the file with the join request that request returns, addressed to
// the invitation's installation.
func (g joiner) requestFile(request func() (policydiff.JoinRequest, error)) File {
	return File{g.requestOf(g.options.Role), "your request to the admins", public, func(context.Context) ([]byte, error) {
		r, err := request()
		if err != nil {
			return nil, err
		}
		r.Role = g.invitation.Role
		return r.To(&g.trusted.Policy).Encode()
	}}
}

// readRequest reads the party's request from file into j. A request identifies its
// installation by keys. If all of these have changed, readRequest rewrites the file with
// the keys from the invitation. The request's checksum stays the same.
func (j *Joined) readRequest(file string) (err error) {
	j.RequestFile = file
	if j.Request, j.Line, err = readRequest(file); err != nil {
		return err
	}
	if !j.Request.IsFor(&j.Trusted.Policy) {
		j.Request.Installation = policydiff.InstallationOf(&j.Trusted.Policy)
		line, err := j.Request.Encode()
		if err != nil {
			return err
		}
		if err := Rewrite(fileContent{Path: file, Data: line, Mode: public}); err != nil {
			return err
		}
		j.Line = strings.TrimSpace(string(line))
	}
	j.Checksum, err = j.Request.Checksum()
	return err
}

// earlierRequest returns the request that an earlier call wrote to file, or the zero
// request if there is none. It returns an error if o has another name, if o adds an admin
// key, or if there is neither a request nor a name.
func earlierRequest(file string, o JoinOptions) (policydiff.JoinRequest, error) {
	r, _, err := readRequest(file)
	switch {
	case errors.Is(err, fs.ErrNotExist) && o.Name == "":
		return r, failure.Advise(failure.Usagef("--name is required: it is your name in the policy"), "if you have joined already, name your directory with --dir")
	case errors.Is(err, fs.ErrNotExist):
		return r, nil
	case err != nil:
		return r, err
	case o.Name != "" && o.Name != r.Party():
		return r, failure.Advise(fmt.Errorf("you have joined as %s, not as %s", r.Party(), o.Name), "use the same --name, or another --dir")
	case o.Admin && r.Admin == nil:
		return r, failure.Advise(failure.Usagef("you have joined without --admin"),
			"create a key with reprosign keygen --role admin, and ask an admin to add it with reprosign policy edit")
	}
	return r, nil
}

// readRequest returns the join request in file, and the line of text that encodes it.
func readRequest(file string) (policydiff.JoinRequest, string, error) {
	r, err := policydiff.ReadJoinRequest(file)
	if err != nil {
		return r, "", err
	}
	line, err := r.Encode()
	return r, strings.TrimSpace(string(line)), err
}
