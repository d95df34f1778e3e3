package scaffold

// installConfiguration has the arguments of configure for a package. The linker flag strips the programs,
// because handwritten Makefiles have no target install-strip.
const installConfiguration = " --prefix=/usr --sysconfdir=/etc --localstatedir=/var LDFLAGS=-s"

// installWithMake adds the steps that compile a configured project, and install it into installRoot.
// They compile in the checkout, because many Makefiles work nowhere else. configure is the text of configure.ac.
func (d *draft) installWithMake(t *tree, configure string) {
	makefiles := t.code(t.find("*.am", "Makefile.in")...)
	d.installTools(cursesTools, configure+makefiles)
	d.needLinkedLibraries(makefiles)
	for _, c := range calls(configure, "AC_CHECK_LIB|AC_SEARCH_LIBS") {
		// With no action for either result, the check only adds the library to LIBS.
		switch {
		case len(c.args) != 2:
		case c.name == "AC_CHECK_LIB":
			d.needLibrary(wordsOf(c.arg(0))...)
		default:
			d.needLibrary(wordsOf(c.arg(1))...)
		}
	}
	d.addCommands("make", "make install DESTDIR="+installRoot)
	d.packInstallRoot(t, "", "")
}
