package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/prompt"
)

// interactive reports whether a person types the input.
func (a *app) interactive() bool {
	f, ok := a.stdin.(*os.File)
	return ok && isTerminal(f)
}

// confirm asks a question at the terminal. Usual is "yes" or "no": the answer of Enter alone.
func confirm(ctx context.Context, question, usual string) (bool, error) {
	answer, err := prompt.Line(ctx, fmt.Sprintf("%s [%s]", question, usual))
	answer = cmp.Or(answer, usual)
	return err == nil && (answer == "yes" || answer == "y"), err
}

// readPassphrase reads a passphrase from a file, or asks for it if no file is named. Flag is the
// one that names the file. A new passphrase is typed twice. The result is for package secrettext.
func readPassphrase(ctx context.Context, file, flag, question string, isNew bool) ([]byte, error) {
	if file != "" {
		if err := config.CheckSecretFlag(strings.TrimPrefix(flag, "--"), file); err != nil {
			return nil, failure.New(failure.Usage, err)
		}
		return config.ReadPassphraseFile(file)
	}
	text, err := prompt.Secret(ctx, question)
	if errors.Is(err, prompt.ErrNoTerminal) {
		return nil, failure.Usagef("%s is required, and there is no terminal to ask at; name a file of mode 0600 with %s", question, flag)
	}
	if err != nil || !isNew {
		return text, err
	}
	again, err := prompt.Secret(ctx, "The same again")
	if err == nil && !bytes.Equal(text, again) {
		err = errors.New("the two passphrases differ")
	}
	return text, err
}
