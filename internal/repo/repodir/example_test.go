package repodir_test

import (
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// Publish one package in an apt repository.
func Example() {
	r, err := repodir.Open("/srv/apt", policy.IndexApt, "stable")
	if err != nil {
		panic(err)
	}
	defer r.Close()
	if err := r.Add("hello_2.10-3_amd64.deb"); err != nil {
		panic(err)
	}
	index, err := r.Write(r.NextDate(time.Now()), 0)
	if err != nil {
		panic(err)
	}
	fmt.Println(index) // sign this file now, and store the signatures next to it
	if err := r.Publish(); err != nil {
		panic(err)
	}
}
