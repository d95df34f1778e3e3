package scaffold

// installConfiguration has the arguments of ./configure for a program that goes into a deb
// or rpm. The linker flag strips the programs, because handwritten Makefiles have no target
// install-strip.
const installConfiguration = " --prefix=/usr --sysconfdir=/etc --localstatedir=/var LDFLAGS=-s"

// installWithMake adds to the draft of a build file the commands that compile a configured
// Autoconf project, and install it into installRoot, from which the packages are made. They
// compile in the checkout, because many Makefiles work nowhere else. configure is the text
// of configure.ac.
func (d *draft) installWithMake(t *tree, configure string) {
	makefiles := t.code(t.find("*.am", "Makefile.in")...)
	d.installTools(cursesTools, configure+makefiles)
	d.needLinkedLibraries(makefiles)
	for _, c := range calls(configure, "AC_CHECK_LIB|AC_SEARCH_LIBS") {
		// A check with only two arguments has no action for either result. It silently
		// links the library if it is installed, so install it.
		switch {
		case len(c.args) != 2:
		case c.name == "AC_CHECK_LIB":
			d.needLibrary(wordsOf(c.arg(0))...)
		default:
			d.needLibrary(wordsOf(c.arg(1))...)
		}
	}
	d.addCommands("make", "make install DESTDIR="+installRoot)
	// The empty arguments are the description and the license, which Autoconf does not
	// state.
	d.packInstallRoot(t, "", "")
}
