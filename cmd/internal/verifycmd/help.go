package verifycmd

const description = `Verify a file and its evidence, offline, and print each check: the pinned policy, the request, the opening, every
vote, the decision, its entry in the log, and the OpenPGP signature over the file. Nothing in the bundle is trusted
without a check, and no network is used.

BUNDLE is the evidence of one release, and all files must be of that release. A file must have the name under which it
was decided, or the name that apt gives it. If yours has another name, give the right one with --name.
--signature compares a detached signature, binary or armored, with the one in the evidence. Without BUNDLE, the evidence
is FILE.evidence.json, or the RELEASE.evidence.json that submit --out and fetch write beside the file.

A file is reproduced if two operators built it, or one operator and the publisher. Otherwise the last line ends with
"built once, not compared". For a release from Git, a note names the input files that are not in the tag.

An EFI program or an rpm package also passes after reprosign attach, if all signatures in it are from the evidence.
It then has no detached signature, and --dir refuses a NAME.asc beside it.

--dir is the gate before an upload. Every file in and below the directory must be an artifact with its signature
NAME.asc beside it, such a signature, or the evidence *.evidence.json of these artifacts. Anything else fails, also
a hidden file or a link, and so does a directory without files. If a file of a release is missing, that is a warning.

With the evidence of a repository index, the file is an InRelease or Release file of apt, or a pacman database. The
last line then says how many of its packages a rebuilder has built. It calls them reproduced only if every policy so far
required a second build.

A file or a tag that was approved and not rebuilt is refused, unless you give --accept-approved. The last line then
says how many approved it. --tag checks such a tag of the current Git repository against NAME.evidence.json, with _ for
each / in the name. With --dir, an approved file needs NAME.asc and NAME.evidence.json beside it.

If the trust file names witnesses of the log, enough of them must have cosigned it in time. The verdict is
"unwitnessed" if these could all belong to the log's operator and one other. --witnessed refuses that.

--suite, --source and --version keep the files of other releases from passing. --operators requires that so many
operators built the same files, without keys that the trust file declares stolen. It refuses an index and what was
approved, because their evidence has no votes.

The newest trust file verifies older evidence too, and the last line then names the policy of the decision. If keys or
rules have changed since, the evidence needs a proof, which reprosign evidence update adds.`

// examples is a format for the name of the command.
const examples = `  %[1]s hello_2.10-3_amd64.deb hello.evidence.json --trust trust.json
  %[1]s hello_2.10-3_amd64.deb hello.evidence.json --trust trust.json --signature hello_2.10-3_amd64.deb.sig -o json
  %[1]s hello_2.10-3_amd64.deb --trust trust.json --suite stable --operators 2 --witnessed
  %[1]s *.deb hello.evidence.json --trust trust.json
  %[1]s --dir dist --trust trust.json --source hello --version 1.2
  %[1]s dists/stable/InRelease InRelease.evidence.json --trust trust.json
  %[1]s image.iso --accept-approved --trust trust.json
  %[1]s --tag v1.2 --accept-approved --trust trust.json`
