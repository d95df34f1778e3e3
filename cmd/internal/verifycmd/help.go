package verifycmd

const description = `Verify a file and its evidence, offline. The evidence shows who built the file, and why it was signed. The command
compares the evidence with the trust file, which contains the policy: the keys and rules that you rely on.

Each check prints a line. The checks cover the policy, the publisher's request, the coordinator's opening (the
statement that started the release), each rebuilder's vote, the signer's decision, the decision's entry in the log,
and the OpenPGP signature over the file. Nothing in the evidence is trusted without a check.

BUNDLE is the file with the evidence of one release, and all files must belong to that release. If you leave it out,
the command looks beside the file for FILE.evidence.json, or for the RELEASE.evidence.json that submit --out and
fetch write.

A file must have the name under which it was signed, or the name that apt gives it. If you renamed the file, pass
its original name with --name. --signature compares a detached signature, binary or armored, with the signature in
the evidence.

Evidence cannot show a later withdrawal. So the command also reads the notices of a repository in which the file or
its evidence lies, and reprosign verify queries the server in its configuration, or --dashboard. If a file of the
release is withdrawn, the check fails.

A file is reproduced if two operators built it, or one operator and the publisher. Otherwise the last line ends with
"built once, not compared". For a release from Git, a note names the input files that are not in the tag.

An EFI program or an rpm package still verifies after reprosign attach, as long as all signatures inside it come
from the evidence. Such a file has no detached signature, so --dir refuses a NAME.asc beside it.

Use --dir to check a directory before you upload it. The directory and its subdirectories may contain only
artifacts, their signatures NAME.asc, and their evidence *.evidence.json. Every artifact must have its signature.
Any other file fails the check, including hidden files and links, and so does an empty directory. If a file of a
release is missing, the command only warns.

With the evidence of a repository index, the file is an InRelease or Release file of apt, a pacman database, or repomd.xml. The
last line then says how many of its packages a rebuilder has built. It calls them reproduced only if every policy so far
required a second build.

A file or a tag that was approved and not rebuilt is refused, unless you pass --accept-approved. The last line then
says how many people approved it. --tag checks an approved tag of the current Git repository against
NAME.evidence.json, where each / in the tag's name is replaced by _. With --dir, an approved file needs NAME.asc and
NAME.evidence.json beside it.

Witnesses are servers that confirm that the log only grows. If the trust file names witnesses, enough of them must
have cosigned the log with the decision before the release expired. The verdict is "unwitnessed" if the required
witnesses could all belong to the log's operator and a single other operator. With --witnessed, that verdict is an
error.

Pass --suite, --source and --version to make sure that the files belong to the release that you expect. --operators
N requires that at least N operators built the same files, not counting keys that the trust file declares stolen. An
index or an approved file always fails with --operators, because its evidence contains no votes.

The newest trust file verifies older evidence too, and the last line then names the policy of the decision. If keys or
rules have changed since, the evidence must also prove that the decision was logged before its policy ended. The
command reprosign evidence update adds that proof.`

// examples is a format string whose argument is the name of the command.
const examples = `  %[1]s hello_2.10-3_amd64.deb hello.evidence.json --trust trust.json
  %[1]s hello_2.10-3_amd64.deb hello.evidence.json --trust trust.json --signature hello_2.10-3_amd64.deb.sig -o json
  %[1]s hello_2.10-3_amd64.deb --trust trust.json --suite stable --operators 2 --witnessed
  %[1]s *.deb hello.evidence.json --trust trust.json
  %[1]s --dir dist --trust trust.json --source hello --version 1.2
  %[1]s dists/stable/InRelease InRelease.evidence.json --trust trust.json
  %[1]s image.iso --accept-approved --trust trust.json
  %[1]s --tag v1.2 --accept-approved --trust trust.json`
