package postgres_test

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/internal/admin/postgres"
)

// ownerVariable makes this test binary call runOwner with its value.
const ownerVariable = "REPROSIGN_BOX_TEST_OWNER"

// runOwner starts PostgreSQL, prints its pid and directory on one line, and waits to be killed.
func runOwner(dir string) {
	pg, err := postgres.StartPostgres(context.Background(), postgres.Options{Dir: dir, Durable: true})
	if err != nil {
		fmt.Println(err)
		return
	}
	pid, err := pg.Query(context.Background(), "postgres",
		"CREATE TABLE kept (n int); INSERT INTO kept VALUES (5);"+
			"SELECT split_part(pg_read_file('postmaster.pid'), E'\\n', 1), current_setting('data_directory')")
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(pid)
	select {}
}
