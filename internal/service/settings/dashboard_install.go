package settings

import (
	"errors"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/userfile"
)

// InstallPageFile is the name of the file that holds the URL of the installation page.
// reprosign trust export writes it beside dashboard.toml.
const InstallPageFile = "install-page.url"

// maxInstallPage limits the URL of the installation page, in bytes.
const maxInstallPage = 1000

// CheckInstallPage returns an error if install_page is set, but is not a web URL that the
// pages can safely link to.
func (d Dashboard) CheckInstallPage() error {
	if d.InstallPage != "" && !isWebPage(d.InstallPage) { // the error does not quote the URL, which may contain a password
		return errors.New("install_page is not a link without login and spaces, such as https://pkg.example.org/apt/install/")
	}
	return nil
}

// FindInstallPage returns the setting install_page if it is set. Otherwise it returns the
// URL in the [InstallPageFile] beside configFile, or "" if that file has no usable URL.
func (d Dashboard) FindInstallPage(configFile string) string {
	if d.InstallPage != "" || configFile == "" {
		return d.InstallPage
	}
	data, err := userfile.ReadFile(filepath.Join(filepath.Dir(configFile), InstallPageFile), maxInstallPage)
	link := strings.TrimSpace(string(data))
	if err != nil || !isWebPage(link) {
		return ""
	}
	return link
}

func isWebPage(link string) bool {
	return len(link) <= maxInstallPage && strings.HasPrefix(link, "http") && isPublicLink(link)
}
