package export

import (
	"encoding/binary"
)

// GUIDs as UEFI stores them, with the first three groups in little-endian order.
const (
	// certX509GUID is EFI_CERT_X509_GUID, a5c059a1-94e4-4aa7-87b5-ab155c2bf072.
	certX509GUID = "\xa1\x59\xc0\xa5\xe4\x94\xa7\x4a\x87\xb5\xab\x15\x5c\x2b\xf0\x72"
	// ownerGUID, 7b0d6f52-93c1-4e8a-b6d4-2f5a81c9e307, only says that reprosign wrote an entry.
	ownerGUID = "\x52\x6f\x0d\x7b\xc1\x93\x8a\x4e\xb6\xd4\x2f\x5a\x81\xc9\xe3\x07"
)

// signatureList returns an EFI_SIGNATURE_LIST with one certificate, for the variables db and dbx.
func signatureList(der []byte) []byte {
	const header = len(certX509GUID) + 3*4
	entry := append([]byte(ownerGUID), der...)
	list := []byte(certX509GUID)
	for _, size := range []int{header + len(entry), 0, len(entry)} { // of the list, a further header, and each entry
		list = binary.LittleEndian.AppendUint32(list, uint32(size))
	}
	return append(list, entry...)
}
