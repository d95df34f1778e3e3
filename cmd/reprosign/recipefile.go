package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/backends"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/publisher"
)

// maxRecipeFile bounds a recipe as people write it, with comments and spaces.
const maxRecipeFile = 4 * attest.MaxRecipe

// readRecipe reads a recipe in JSON or YAML; "-" is standard input. Sources
// may stand in any order.
func (a *app) readRecipe(path string) (attest.Recipe, error) {
	data, err := config.ReadFile(path, maxRecipeFile)
	if err != nil {
		return attest.Recipe{}, err
	}
	r, err := parseRecipe(data)
	if err != nil {
		return attest.Recipe{}, fmt.Errorf("recipe %s: %w", path, err)
	}
	return r, nil
}

// recipeDocument is a recipe as people write it. A source without size would
// read as an empty file, so there the number may be missing, and is then asked for.
type recipeDocument struct {
	Backend    string            `json:"backend"`
	Parameters map[string]string `json:"parameters"`
	Sources    []struct {
		Name   string   `json:"name"`
		SHA256 string   `json:"sha256"`
		Size   *int64   `json:"size"`
		URLs   []string `json:"urls"`
	} `json:"sources"`
}

func parseRecipe(data []byte) (attest.Recipe, error) {
	data, err := decodeText(data)
	if err != nil {
		return attest.Recipe{}, err
	}
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		if data, err = jsonOfYAML(data); err != nil {
			return attest.Recipe{}, err
		}
	}
	var d recipeDocument
	if err := json.Unmarshal(data, &d, json.RejectUnknownMembers(true)); err != nil {
		return attest.Recipe{}, err
	}
	r := attest.Recipe{Backend: d.Backend, Parameters: d.Parameters}
	for i, s := range d.Sources {
		if s.Size == nil {
			return attest.Recipe{}, fmt.Errorf("source %d, %q, has no size: add the file's length in bytes", i+1, s.Name)
		}
		digest, err := parsePasted(s.SHA256)
		if err != nil {
			return attest.Recipe{}, fmt.Errorf("source %d, %q: %w", i+1, s.Name, err)
		}
		r.Sources = append(r.Sources, attest.Source{Name: s.Name, SHA256: digest, Size: *s.Size, URLs: s.URLs})
	}
	sortSources(r.Sources)
	return r, r.Check()
}

func sortSources(s []attest.Source) {
	slices.SortFunc(s, func(a, b attest.Source) int { return strings.Compare(a.Name, b.Name) })
}

// checkRecipe finds out here what every rebuilder would refuse. Back-ends that
// this version does not know are for the rebuilders to judge. Sources without URL
// must be among the files that are sent with the request.
func checkRecipe(r attest.Request, sent ...publisher.File) error {
	for _, s := range r.Recipe.Sources {
		isSent := slices.ContainsFunc(sent, func(f publisher.File) bool { return f.SHA256 == s.SHA256 })
		if r.Recipe.Backend == "debian" && len(s.URLs) == 0 && !isSent {
			return fmt.Errorf("recipe: source %q has no URL for rebuilders to get it from", s.Name)
		}
	}
	return backends.Check(r)
}
