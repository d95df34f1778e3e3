// Command reprosign-softhsm imitates a NetHSM in software, for development and demonstrations. It has the same interface
// as the device but protects nothing: use it only with test keys.
//
//	$ reprosign-softhsm --listen 127.0.0.1:8443 --state hsm.json
//	listening https://127.0.0.1:8443 sha256:9f86d0…
//
// Package nethsmtest describes what it can do.
package main

import (
	"os"

	"github.com/reprosign/reprosign/internal/service/program"
)

func main() { os.Exit(program.Main(newCommand())) }
