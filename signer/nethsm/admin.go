package nethsm

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/signer/key"
)

// MaxCertificateBytes is the largest content of a key's certificate slot.
const MaxCertificateBytes = 1 << 20

// Role determines what a user of the device may do. Each user has one role.
type Role string

// The device's roles. Only Operators sign, and only Administrators without a namespace
// administer the device as a whole.
const (
	Administrator Role = "Administrator"
	Operator      Role = "Operator"
	Metrics       Role = "Metrics"
	Backup        Role = "Backup"
)

// KeyType is the type of a key to generate.
type KeyType string

// The key types that signers can use.
const (
	Curve25519 KeyType = "Curve25519"
	RSA        KeyType = "RSA"
)

// Admin administers a device: provisioning, users, keys and backups. After a network error
// it retries only read-only requests. Its errors wrap the errors of package key; creating
// something that already exists gives key.ErrMisconfigured. It is safe for concurrent use.
type Admin struct{ client *client }

// OpenAdmin returns an Admin for a device. It sends no request. User and Passphrase may be
// left out of config for [Admin.State], [Admin.Clock], [Admin.Provision], [Admin.Unlock]
// and [Admin.Restore].
func OpenAdmin(config Config) (*Admin, error) {
	c, err := newClient(config)
	if err != nil {
		return nil, err
	}
	return &Admin{c}, nil
}

// Close closes idle connections, and makes later requests fail with key.ErrClosed.
func (a *Admin) Close() error {
	a.client.close()
	return nil
}

// State returns the device's state, like [Device.State].
func (a *Admin) State(ctx context.Context) (string, error) { return a.client.state(ctx) }

// Provision makes a new device operational, with one user "admin". The device's clock is set to now.
func (a *Admin) Provision(ctx context.Context, unlockPassphrase, adminPassphrase string, now time.Time) error {
	if err := errors.Join(checkPassphrase(unlockPassphrase), checkPassphrase(adminPassphrase)); err != nil {
		return fmt.Errorf("provisioning: %w", err)
	}
	return a.send(ctx, request{name: "provision", method: http.MethodPost, path: "provision", public: true, secret: true}, struct {
		Unlock string `json:"unlockPassphrase"`
		Admin  string `json:"adminPassphrase"`
		Time   string `json:"systemTime"`
	}{unlockPassphrase, adminPassphrase, now.UTC().Format(time.RFC3339)})
}

// Unlock makes a locked device operational. It returns [ErrWrongPassphrase] for a wrong
// passphrase, and for one second after that key.ErrThrottled for any passphrase.
func (a *Admin) Unlock(ctx context.Context, passphrase string) error {
	if err := checkPassphrase(passphrase); err != nil {
		return fmt.Errorf("unlocking: %w", err)
	}
	return a.send(ctx, request{name: "unlock", method: http.MethodPost, path: "unlock", public: true, secret: true, explain: wrongPassphrase("unlock")}, struct {
		Passphrase string `json:"passphrase"`
	}{passphrase})
}

// Lock makes the device refuse to use its keys until it is unlocked.
func (a *Admin) Lock(ctx context.Context) error {
	return a.send(ctx, request{name: "lock", method: http.MethodPost, path: "lock"}, nil)
}

// AddNamespace creates a namespace. Create its administrator first: afterwards only an administrator inside it can
// create users there.
func (a *Admin) AddNamespace(ctx context.Context, namespace string) error {
	if err := key.CheckID(namespace); err != nil {
		return fmt.Errorf("adding a namespace: %w", err)
	}
	return a.send(ctx, request{name: "add_namespace", method: http.MethodPut, path: "namespaces/" + namespace}, nil)
}

// AddUser creates a user, "id" or "namespace~id".
func (a *Admin) AddUser(ctx context.Context, user, realName string, role Role, passphrase string) error {
	if err := checkUserID(user); err != nil {
		return fmt.Errorf("adding a user: %w", err)
	}
	if err := checkPassphrase(passphrase); err != nil {
		return fmt.Errorf("adding user %q: %w", user, err)
	}
	return a.send(ctx, request{name: "add_user", method: http.MethodPut, path: "users/" + user, secret: true}, struct {
		RealName   string `json:"realName"`
		Role       Role   `json:"role"`
		Passphrase string `json:"passphrase"`
	}{realName, role, passphrase})
}

// AddUserTag adds a tag to an Operator, which lets it use the keys with that tag. It is not
// an error if the user already has the tag.
func (a *Admin) AddUserTag(ctx context.Context, user, tag string) error {
	if err := errors.Join(checkUserID(user), key.CheckID(tag)); err != nil {
		return fmt.Errorf("adding a tag to a user: %w", err)
	}
	return a.send(ctx, request{name: "add_user_tag", method: http.MethodPut, path: "users/" + user + "/tags/" + tag}, nil)
}

// UserTags returns the tags of an Operator.
func (a *Admin) UserTags(ctx context.Context, user string) ([]string, error) {
	if err := checkUserID(user); err != nil {
		return nil, fmt.Errorf("reading the tags of a user: %w", err)
	}
	tags, err := getJSON[[]string](ctx, a, "get_user_tags", "users/"+user+"/tags")
	if err != nil {
		return nil, fmt.Errorf("reading the tags of user %q: %w", user, err)
	}
	return *tags, nil
}

// AddKeyTag adds a tag to a key. A key with tags can be used only by Operators that have
// one of them. It is not an error if the key already has the tag.
func (a *Admin) AddKeyTag(ctx context.Context, id, tag string) error {
	if err := errors.Join(key.CheckID(id), key.CheckID(tag)); err != nil {
		return fmt.Errorf("adding a tag to a key: %w", err)
	}
	return a.send(ctx, request{name: "add_key_tag", method: http.MethodPut, path: "keys/" + id + "/restrictions/tags/" + tag}, nil)
}

// KeySpec describes a key to generate. The device will permit only one operation with it:
// the signing mechanism of its type (see [KeyType.Mechanism]).
type KeySpec struct {
	ID   string
	Type KeyType
	Bits int      // RSA only: key.MinRSABits to key.MaxRSABits
	Tags []string // the key's tags, set when it is created
}

// GenerateKey generates a key inside the device. For RSA that can take minutes, during
// which the device serves no other request.
func (a *Admin) GenerateKey(ctx context.Context, spec KeySpec) error {
	if err := spec.check(); err != nil {
		return fmt.Errorf("generating key %q: %w", spec.ID, err)
	}
	r := request{name: "generate_key", method: http.MethodPost, path: "keys/generate"}
	if spec.Type == RSA {
		r.timeout = longTimeout
	}
	return a.send(ctx, r, struct {
		Type         KeyType      `json:"type"`
		Mechanisms   []string     `json:"mechanisms"`
		Length       int          `json:"length,omitzero"`
		ID           string       `json:"id"`
		Restrictions restrictions `json:"restrictions"`
	}{spec.Type, []string{spec.Type.Mechanism()}, spec.Bits, spec.ID, restrictions{spec.Tags}})
}

func (s KeySpec) check() error {
	if err := checkNewKey(s.ID, s.Tags); err != nil {
		return err
	}
	switch {
	case s.Type == Curve25519 && s.Bits == 0, s.Type == RSA && s.Bits >= key.MinRSABits && s.Bits <= key.MaxRSABits:
		return nil
	}
	return fmt.Errorf("%w: type %q with %d bits, expected Curve25519 or RSA with %d to %d", key.ErrMisconfigured, s.Type, s.Bits, key.MinRSABits, key.MaxRSABits)
}

func checkNewKey(id string, tags []string) error {
	if err := key.CheckID(id); err != nil {
		return err
	}
	for _, tag := range tags {
		if err := key.CheckID(tag); err != nil {
			return fmt.Errorf("tag: %w", err)
		}
	}
	return nil
}

// PutCertificate stores a certificate with the key id, where Operators can read it. If the
// key already has a certificate, it keeps that one, and the error wraps
// key.ErrMisconfigured.
func (a *Admin) PutCertificate(ctx context.Context, id string, certificate []byte) error {
	if err := key.CheckID(id); err != nil {
		return fmt.Errorf("storing a certificate: %w", err)
	}
	if len(certificate) == 0 || len(certificate) > MaxCertificateBytes {
		return fmt.Errorf("storing the certificate of key %q: %w: %d bytes, expected 1 to %d", id, key.ErrMisconfigured, len(certificate), MaxCertificateBytes)
	}
	_, err := a.client.do(ctx, request{
		name: "put_certificate", method: http.MethodPut, path: "keys/" + id + "/cert", body: certificate, contentType: typeBytes,
	})
	if err != nil {
		return fmt.Errorf("storing the certificate of key %q: %w", id, err)
	}
	return nil
}

// GetCertificate returns the certificate that PutCertificate stored. If there is none, the
// error wraps key.ErrMisconfigured. Operators may call it too.
func (a *Admin) GetCertificate(ctx context.Context, id string) ([]byte, error) {
	if err := key.CheckID(id); err != nil {
		return nil, fmt.Errorf("reading a certificate: %w", err)
	}
	got, err := a.client.do(ctx, request{
		name: "get_certificate", method: http.MethodGet, path: "keys/" + id + "/cert", accept: typeBytes,
		limit: MaxCertificateBytes, repeat: true,
	})
	if err != nil {
		return nil, fmt.Errorf("reading the certificate of key %q: %w", id, err)
	}
	return got.body, nil
}

// ListKeys returns the ids of the keys in the user's namespace, in no particular order.
func (a *Admin) ListKeys(ctx context.Context) ([]string, error) {
	return a.listIDs(ctx, "keys")
}

// Metrics returns the device's own counters by name, with the numbers as strings. It
// requires a user with the role Metrics.
func (a *Admin) Metrics(ctx context.Context) (map[string]string, error) {
	metrics, err := getJSON[map[string]string](ctx, a, "get_metrics", "metrics")
	if err != nil {
		return nil, fmt.Errorf("reading the device's metrics: %w", err)
	}
	return *metrics, nil
}

// getJSON sends a GET request for path, and decodes the JSON response. name labels the
// request in metrics and logs.
func getJSON[T any](ctx context.Context, a *Admin, name, path string) (*T, error) {
	got, err := a.client.do(ctx, request{name: name, method: http.MethodGet, path: path, accept: typeJSON, limit: maxListBytes, repeat: true})
	if err != nil {
		return nil, err
	}
	return decodeResponse[T](got)
}

// send sends r, a request that changes the device, with body encoded as JSON. If body is
// nil the request has no body, but the device still requires the JSON content type.
func (a *Admin) send(ctx context.Context, r request, body any) error {
	r.contentType = typeJSON
	if body != nil {
		encoded, err := json.Marshal(body)
		if err != nil {
			return fmt.Errorf("%w: encoding the request: %w", key.ErrMisconfigured, err)
		}
		r.body = encoded
	}
	if _, err := a.client.do(ctx, r); err != nil {
		return fmt.Errorf("sending %s to the NetHSM at %s: %w", r.path, a.client.base.Host, err)
	}
	return nil
}

func checkUserID(user string) error {
	if !userPattern.MatchString(user) {
		return fmt.Errorf("%w: user %q is not an id or namespace~id", key.ErrMisconfigured, user)
	}
	return nil
}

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

// ListUsers returns the users that an administrator can see, "id" or "namespace~id", in no particular order.
func (a *Admin) ListUsers(ctx context.Context) ([]string, error) {
	list, err := getJSON[[]struct {
		User string `json:"user"`
	}](ctx, a, "list_users", "users")
	if err != nil {
		return nil, fmt.Errorf("listing users: %w", err)
	}
	users := make([]string, len(*list))
	for i, item := range *list {
		users[i] = item.User
	}
	return users, nil
}

// ListNamespaces returns the ids of all namespaces, in no particular order. It requires an
// administrator without a namespace.
func (a *Admin) ListNamespaces(ctx context.Context) ([]string, error) {
	return a.listIDs(ctx, "namespaces")
}

// listIDs returns the ids in the API's collection what, "keys" or "namespaces".
func (a *Admin) listIDs(ctx context.Context, what string) ([]string, error) {
	list, err := getJSON[[]struct {
		ID string `json:"id"`
	}](ctx, a, "list_"+what, what)
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", what, err)
	}
	ids := make([]string, len(*list))
	for i, item := range *list {
		ids[i] = item.ID
	}
	return ids, nil
}

// SystemInfo identifies a device and its versions.
type SystemInfo struct {
	DeviceID        string `json:"deviceId"`        // survives a factory reset, and is not restored from a backup
	SoftwareVersion string `json:"softwareVersion"` // of the running firmware, such as "4.0"
	HardwareVersion string `json:"hardwareVersion"` // "N/A" without hardware
}

// SystemInfo returns the id and versions of an operational device. It requires an
// administrator without a namespace.
func (a *Admin) SystemInfo(ctx context.Context) (SystemInfo, error) {
	info, err := getJSON[SystemInfo](ctx, a, "get_system_info", "system/info")
	if err != nil {
		return SystemInfo{}, fmt.Errorf("reading the device's id and version: %w", err)
	}
	return *info, nil
}

// Clock returns the device's time, in whole seconds. It needs no credentials, and works in every state.
func (a *Admin) Clock(ctx context.Context) (time.Time, error) {
	got, err := a.client.do(ctx, stateRequest)
	if err != nil {
		return time.Time{}, fmt.Errorf("reading the device's clock: %w", err)
	}
	now, err := http.ParseTime(got.header.Get("Date"))
	if err != nil {
		return time.Time{}, fmt.Errorf("reading the device's clock: %w: its answer has no valid date", key.ErrUnavailable)
	}
	return now, nil
}

// SetClock sets the device's time. It requires an administrator without a namespace.
func (a *Admin) SetClock(ctx context.Context, now time.Time) error {
	return a.send(ctx, request{name: "set_time", method: http.MethodPut, path: "config/time"}, struct {
		Time string `json:"time"`
	}{now.UTC().Format(time.RFC3339)})
}

// boot is the device's setting for unattended boot.
type boot struct {
	Status string `json:"status"` // "on" or "off"
}

// UnattendedBoot reports whether the device is set to unlock itself when it starts. After a
// restore from another device the setting has no effect until it is set again. It requires
// an administrator without a namespace.
func (a *Admin) UnattendedBoot(ctx context.Context) (bool, error) {
	setting, err := getJSON[boot](ctx, a, "get_unattended_boot", "config/unattended-boot")
	if err != nil {
		return false, fmt.Errorf("reading how the device starts: %w", err)
	}
	return setting.Status == "on", nil
}

// SetUnattendedBoot sets whether the device unlocks itself when it starts. It requires an
// administrator without a namespace.
func (a *Admin) SetUnattendedBoot(ctx context.Context, on bool) error {
	setting := boot{"off"}
	if on {
		setting.Status = "on"
	}
	return a.send(ctx, request{name: "set_unattended_boot", method: http.MethodPut, path: "config/unattended-boot"}, setting)
}

// SetUnlockPassphrase replaces the unlock passphrase. Earlier backups still need the
// earlier passphrase. It returns [ErrWrongPassphrase] if current is wrong. It requires an
// administrator without a namespace.
func (a *Admin) SetUnlockPassphrase(ctx context.Context, current, next string) error {
	return a.replacePassphrase(ctx, "unlock", current, next)
}

// SetBackupPassphrase is like [Admin.SetUnlockPassphrase], for the passphrase that encrypts backups. If the device has
// none yet, current is "".
func (a *Admin) SetBackupPassphrase(ctx context.Context, current, next string) error {
	return a.replacePassphrase(ctx, "backup", current, next)
}

func (a *Admin) replacePassphrase(ctx context.Context, which, current, next string) error {
	if err := checkPassphrase(next); err != nil {
		return fmt.Errorf("setting the %s passphrase: %w", which, err)
	}
	return a.send(ctx, request{
		name: "set_" + which + "_passphrase", method: http.MethodPut, path: "config/" + which + "-passphrase",
		secret: true, explain: wrongPassphrase(which),
	}, struct {
		Next    string `json:"newPassphrase"`
		Current string `json:"currentPassphrase"`
	}{next, current})
}

// wrongPassphrase returns an explain function that maps status 403 with a body to
// [ErrWrongPassphrase]. Without a body, 403 means that the user lacks the role. which names
// the passphrase in the error.
func wrongPassphrase(which string) func(*response) error {
	return func(resp *response) error {
		if resp.status != http.StatusForbidden || len(resp.body) == 0 {
			return nil
		}
		return fmt.Errorf("%w: %w: the device has another %s passphrase", key.ErrMisconfigured, ErrWrongPassphrase, which)
	}
}
