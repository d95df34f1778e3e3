package hsmadmin

import "testing"

func FuzzSealedSecretsHaveEveryPassphraseOrAreRefused(f *testing.F) {
	f.Add([]byte(`{"generations":[{"unlock":"a","backup":"b","admin":"c","namespace_admin":"d"},{"admin":"e"}],"next":{"Threshold":1,"Holders":[{"Name":"first","Keys":["f"]}]}}`))
	f.Add([]byte(`{"generations":[{"unlock":"a"}]}`))
	f.Add([]byte(`{"generations":[]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		s, ok := parseSecrets(data)
		for _, kind := range kinds {
			if ok && len(s.all(kind)) == 0 {
				t.Errorf("accepted without the %s passphrase", kind)
			}
		}
	})
}
