//go:build long

package runbook_test

import "testing"

// backUp makes a backup of a machine, to the age identity in identity.txt.
func (m *machine) backUp(t *testing.T) {
	t.Helper()
	m.Run(t, "age-keygen -o identity.txt\nreprosign backup nightly.age --recipient $(age-keygen -y identity.txt)")
}

func TestLongAPublisherWithRetiredKeysDoesNotGetThemBack(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{ciPublisher: true})
	ci := s.publisher
	s.release(t, "hello", "1.0")
	s.server.Run(t, "reprosign join publisher.json --role publisher --name ci --dir other-job")
	s.editPolicy(t, "--replace-key other-job/publisher-request.txt")

	const diagnosis = "may have been replaced"
	ci.await(t, "reprosign doctor", 1, diagnosis, "use the newer keys of ci")
	ci.try(t, "reprosign publish apt").want(t, 4, diagnosis, "use the newer keys of ci")
	dsc := s.writeSource(t, "hello", "1.1")
	refused := ci.try(t, submit(dsc)).want(t, 4, diagnosis, "use the newer keys of ci")

	const retired = "the key of publisher ci, which policy 3 removed"
	oldRequest := ci.hostPath("publisher-request.txt") + " --key " + adminKey
	s.server.try(t, "reprosign policy edit --add "+oldRequest).want(t, 2, retired, "!--replace-key")
	s.server.try(t, "reprosign policy edit --dry-run --replace-key "+oldRequest).want(t, 0, "warning: policy 4 brings back a retired key: "+retired)

	s.server.runAdvised(t, refused, "reprosign invite").want(t, 0)
	ci.runAdvised(t, refused, "reprosign join").want(t, 0)
	// The request travels from CI's machine to the admin.
	s.server.runAdvised(t, refused, "reprosign policy edit --replace-key", "KEY", adminKey, ciDir, ci.hostPath("")).want(t, 0, "!retired")
	ci.Env = []string{"REPROSIGN_CONFIG=" + ciDir + "-new/config.toml"}
	s.release(t, "hello", "1.1")
	s.wantOffered(t, "hello", "1.1")
}

func TestLongAnAdminWhoRemovedTheirOwnPublisherSubmitsThroughAnother(t *testing.T) {
	t.Parallel()
	const edit = "reprosign policy edit --key " + adminKey
	s := newTestInstallation(t, options{ciPublisher: true})
	s.server.try(t, edit+" --remove-publisher ci --dry-run").want(t, 0, "!as which you connect")
	s.server.try(t, edit+" --remove-publisher publisher --out removal.json").want(t, 0, "removes publisher publisher, as which you connect")
	s.server.await(t, "! reprosign list", 0, "replaced or removed")

	s.server.Run(t, "reprosign join publisher.json --role publisher --name laptop --dir ./laptop")
	failed := s.server.try(t, edit+" --add laptop/publisher-request.txt --policy removal.json").want(t, anyStatus, "has enough signatures")
	s.publisher.runAdvised(t, failed, "reprosign policy edit policy-").want(t, 0, "is accepted")
	s.server.await(t, "reprosign --config laptop/config.toml list", 0)
}

func TestLongALostPublisherKeyIsReplaced(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{ciPublisher: true})
	ci := s.publisher
	ci.Run(t, "rm "+ciDir+"/private/publisher/publisher.pem")

	failed := ci.try(t, submit(s.writeSource(t, "hello", "1.0"))).want(t, anyStatus, "no such file")
	s.server.runAdvised(t, failed, "reprosign invite").want(t, 0)
	ci.runAdvised(t, failed, "reprosign join").want(t, 0)
	s.server.runAdvised(t, failed, "reprosign policy edit --replace-key", "KEY", adminKey, ciDir, ci.hostPath("")).want(t, 0)

	ci.Env = []string{"REPROSIGN_CONFIG=" + ciDir + "-new/config.toml"}
	s.release(t, "hello", "1.0")
}

func TestLongAnAdminConnectsAgainAfterTheRebuildersKeysWereReplaced(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{secondOperator: true, secondAdmin: true})
	s.release(t, "hello", "1.0")
	s.server.Run(t, "reprosign invite >new-invitation.json")
	s.gamma.Run(t, "reprosign join new-invitation.json --name gamma --dir gamma-new")
	s.editPolicy(t, "--replace-key gamma-new/request.txt --key "+s.gamma.hostPath("private/admin/gamma.pem"))

	const withdraw = "unset REPROSIGN_CONFIG; reprosign withdraw hello=1.0 --reason alarm --as admin --key " + gammaAdminKey
	s.gamma.await(t, withdraw, 4, "may have been replaced")
	s.gamma.Run(t, "mv gamma-new/private/rebuilder/* "+gammaDir+"/private/rebuilder/")
	s.gamma.try(t, withdraw).want(t, 0, "withdrawn by admin gamma")
}

const renew = "reprosign policy edit --renew --key "

func TestLongALostAdminKeyComesBackFromTheBackup(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.server.backUp(t)
	s.server.Run(t, "rm -r "+serverDir+"/private/admin\nreprosign keygen --role admin --name example --out other.pem")

	missing := s.server.try(t, renew+adminKey).want(t, 1, "no such file")
	foreign := s.server.try(t, renew+"other.pem").want(t, 1, "does not belong to an admin")
	foreign.want(t, 1, missing.command(t, "age -d"))

	s.server.runAdvised(t, missing, "age -d").want(t, 0)
	s.server.try(t, renew+adminKey).want(t, 0, "policy 2 is accepted")
}

// replaceInEditor begins a script whose editor gives the admin example the key in example.pub.
const replaceInEditor = `cat >editor <<'END'
sed -i -E "/^admins:/,/threshold/ s|example\+[^\"' ]+|$(cat example.pub)|" "$1"
END
export EDITOR='sh editor'
`

func TestLongAnotherAdminReplacesALostAdminKey(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	// Either of the two admins may sign alone.
	s.gamma = newMachine(s.server.Guide, "gamma", gammaDir)
	s.server.Run(t, "reprosign invite >invitation.json")
	s.gamma.Run(t, "reprosign join invitation.json --name gamma --admin --dir "+gammaDir)
	s.editPolicy(t, "--add "+s.gamma.hostPath("request.txt"))
	s.gamma.await(t, "reprosign list", 0)
	s.server.Run(t, "rm "+adminKey)

	missing := s.server.try(t, renew+adminKey).want(t, 1, "another admin (gamma)")
	s.server.Run(t, missing.command(t, "reprosign keygen")+" >example.pub")
	signed := s.gamma.try(t, replaceInEditor+missing.command(t, "reprosign policy edit", "KEY", gammaAdminKey)).want(t, 0)
	s.server.runAdvised(t, signed, "reprosign policy edit").want(t, 0)

	s.server.try(t, renew+"example-new.pem").want(t, 0, "is accepted")
}

// The message leads to the manual, and these are the manual's steps.
func TestLongAllPartiesPinAPolicyWithANewAdminKey(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.server.Run(t, "rm "+adminKey)

	missing := s.server.try(t, renew+adminKey).want(t, 1, "too few admins are left", "lost-key.md#too-few-admins-are-left")
	s.server.Run(t, missing.command(t, "reprosign keygen")+" >example.pub")
	s.server.try(t, replaceInEditor+"reprosign policy edit --key example-new.pem --out next.json").want(t, 0, "the admins of the previous policy")
	s.server.Interrupt(t)
	s.server.Run(t, "cp next.json "+serverDir+"/policy.json\nrm apt/reprosign/stable/trust.json")
	s.server.start(t)

	s.server.try(t, renew+"example-new.pem").want(t, 0, "policy 3 is accepted")
	s.release(t, "hello", "1.1")
	s.wantOffered(t, "hello", "1.1")
}
