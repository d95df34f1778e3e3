package main

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/verifycmd"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/client/signstar"
	"github.com/reprosign/reprosign/internal/test/wiretest"
)

func TestPrintedJSONHasTheMembersOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	// Released versions list each document by the name of its type.
	type (
		releaseDocument query.Release
		verifyDocument  verifycmd.FileDocument
		verifiedFiles   verifycmd.FilesDocument
		gateDocument    verifycmd.GateDocument
		explanation     explainDocument
		indexResult     indexDocument
	)
	wiretest.WantAnswers(t, "../../internal/test/testdata/released/*/printed.txt",
		wiretest.Full[releaseDocument](), wiretest.Full[submitDocument](), wiretest.Full[waitDocument](), wiretest.Full[verifyDocument](),
		wiretest.Full[logVerifyDocument](), wiretest.Full[monitorDocument](), wiretest.Full[versionDocument](), wiretest.Full[approvalDocument](),
		wiretest.Full[evidenceDocument](), wiretest.Full[anchorDocument](), wiretest.Full[complaintDocument](), wiretest.Full[votesDocument](),
		wiretest.Full[explanation](), wiretest.Full[filesDocument](), wiretest.Full[importDocument](), wiretest.Full[indexResult](),
		wiretest.Full[planDocument](), wiretest.Full[installedDocument](), wiretest.Full[keyDocument](), wiretest.Full[listDocument](),
		wiretest.Full[switchDocument](), wiretest.Full[policyCheckDocument](), wiretest.Full[editDocument](), wiretest.Full[verifiedFiles](),
		wiretest.Full[withdrawDocument](),
		wiretest.Full[approveDocument](), wiretest.Full[signDocument](), wiretest.Full[approvedEvidenceDocument](), wiretest.Full[attachDocument](),
		wiretest.Full[backupDocument](), wiretest.Full[restoreDocument](), wiretest.Full[doctorDocument](), wiretest.Full[hsmCheckDocument](),
		wiretest.Full[updateDocument](), wiretest.Full[sealedDocument](), wiretest.Full[gateDocument](), wiretest.Full[attest.Recipe](),
		wiretest.Full[signstar.Response](), wiretest.Full[attachDirDocument](), wiretest.Full[itemsDocument]())
}
