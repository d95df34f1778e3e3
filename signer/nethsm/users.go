package nethsm

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/reprosign/reprosign/signer/key"
)

// UserRole returns the role of a user. It requires an administrator, or an Operator that
// queries itself.
func (a *Admin) UserRole(ctx context.Context, user string) (Role, error) {
	if err := checkUserID(user); err != nil {
		return "", fmt.Errorf("reading the role of a user: %w", err)
	}
	about, err := getJSON[struct {
		Role Role `json:"role"`
	}](ctx, a, "get_user", "users/"+user)
	if err != nil {
		return "", fmt.Errorf("reading the role of user %q: %w", user, err)
	}
	return about.Role, nil
}

// SetUserPassphrase replaces a user's passphrase. It requires an administrator in the
// user's own namespace, or an Operator that changes its own passphrase.
func (a *Admin) SetUserPassphrase(ctx context.Context, user, passphrase string) error {
	if err := errors.Join(checkUserID(user), checkPassphrase(passphrase)); err != nil {
		return fmt.Errorf("setting the passphrase of a user: %w", err)
	}
	return a.send(ctx, request{name: "set_user_passphrase", method: http.MethodPost, path: "users/" + user + "/passphrase", secret: true}, struct {
		Passphrase string `json:"passphrase"`
	}{passphrase})
}

// DeleteUser removes a user of the administrator's own namespace.
func (a *Admin) DeleteUser(ctx context.Context, user string) error {
	if err := checkUserID(user); err != nil {
		return fmt.Errorf("deleting a user: %w", err)
	}
	return a.send(ctx, request{name: "delete_user", method: http.MethodDelete, path: "users/" + user}, nil)
}

// RemoveUserTag removes a tag from an Operator. If the user does not have the tag, the
// error wraps key.ErrMisconfigured.
func (a *Admin) RemoveUserTag(ctx context.Context, user, tag string) error {
	if err := errors.Join(checkUserID(user), key.CheckID(tag)); err != nil {
		return fmt.Errorf("removing a tag from a user: %w", err)
	}
	return a.send(ctx, request{name: "remove_user_tag", method: http.MethodDelete, path: "users/" + user + "/tags/" + tag}, nil)
}
