package pacman

import (
	"testing"
)

func TestDownloadsAreFoundOnlyInTheCommandsOfABuild(t *testing.T) {
	t.Parallel()
	for body, downloads := range map[string]bool{
		"npm install left-pad": true,
		"mvn package":          true,
		"cd x && JAVA_HOME=\"/a b\" ./gradlew \\\n assemble":       true,
		"python -m pip install -r requirements.txt":                true,
		"v=$(curl -s https://example.org/)":                        true,
		"if true; then yarn install; fi":                           true,
		"npm install --prefix \"$pkgdir\" -g x.tgz":                true,
		"git clone --depth 1 https://example.org/x":                true,
		"fvm install stable":                                       true,
		"fvm flutter --no-version-check pub get":                   true,
		"nvm install $(cat .nvmrc)":                                true,
		"rustup default stable":                                    true,
		"rustup toolchain update --profile minimal 1.77.2":         true,
		"corepack install":                                         true,
		"gclient sync --force":                                     true,
		"meson subprojects download":                               true,
		"go install example.org/tool@latest":                       true,
		"zig fetch --global-cache-dir c https://example.org/a.tgz": true,
		"git -C x submodule add https://example.org/y y":           true,
		"cargo vendor":                                             true,

		"npm install --production":                           false,
		"cargo update --workspace":                           false,
		"nvm use system; corepack enable":                    false,
		"rustup toolchain link own /usr; rustup default own": false,
		"go install ./cmd/...":                               false,
		"zig fetch --global-cache-dir c ../a.tgz":            false,
		"meson subprojects packagefiles --apply":             false,
		"git submodule init; git submodule update":           false,
		"mvn -o package":                                     false,
		"gradle --offline build":                             false,
		"pip install --no-deps x.whl":                        false,
		"make # not mvn; curl":                               false,
		"depends=(\n curl\n yarn\n )":                        false,
		"install -D build/curl \"$pkgdir/bin/curl\"":         false,
		"sed -i 's|a|curl -s|' x; echo \"a; wget b\"":        false,
		"cat >x <<EOF\ncurl b\nEOF":                          false,
		"git clone ../library src":                           false,
		"cargo fetch --locked; go mod download; npm ci":      false,
	} {
		if err := checkDownloads("makedepends=(\ncurl\n)\nbuild() {\n  " + body + "\n}\n"); (err != nil) != downloads {
			t.Errorf("%q: got %v", body, err)
		}
	}
	if err := checkDownloads("check() {\n  mvn test\n}\n"); err != nil {
		t.Errorf("the first try skips check(), but: %v", err)
	}
}
