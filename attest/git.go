package attest

// GitBackend is the back-end that builds a tagged commit of a Git repository.
const GitBackend = "git"

// GitSource identifies the source code that a recipe of [GitBackend] builds. Rebuilders
// verify the commit and the image. They authenticate the tag only if the policy has keys
// for the source's tags. Repository is not verified: the publisher may set it to any text.
type GitSource struct {
	Repository string `json:"repository"`
	Tag        string `json:"tag"`
	Commit     string `json:"commit"`
	Image      string `json:"image,omitzero"` // NAME@sha256:DIGEST, if the build runs in a container image
	// Subdirectory is the path of the project in the repository. It is empty for the root.
	Subdirectory string `json:"subdirectory,omitzero"`
}

// Git returns the repository, tag, commit, image and subdirectory from the recipe's
// parameters, without validating them. ok is false for a recipe of another back-end.
func (r Recipe) Git() (g GitSource, ok bool) {
	if r.Backend != GitBackend {
		return GitSource{}, false
	}
	p := r.Parameters
	return GitSource{Repository: p["repository"], Tag: p["tag"], Commit: p["commit"], Image: p["image"], Subdirectory: p["subdirectory"]}, true
}
