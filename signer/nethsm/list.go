package nethsm

import (
	"context"
	"fmt"
)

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
