package words

import "regexp"

var (
	// webLogin matches the login in a web URL, in which a token can stand in place of the user.
	webLogin = regexp.MustCompile(`(?i)(https?://)[^/\s]+@`)
	// login matches the user and the password in any URL. The second alternative is for a
	// password with a slash, which it tells from a port by a character that is no digit.
	login = regexp.MustCompile(`(://)[^/\s:@\[]*:(?:[^/\s]*|\d*[^\d/\s][^\s@]*)@`)
	// secretParameter matches a parameter of a query whose name is usual for a credential.
	secretParameter = regexp.MustCompile(`(?i)([?&][\w.-]*(?:token|secret|password|key|sig|signature|credential)=)[^\s&#"'` + "`" + `]+`)
)

// HideSecrets returns a message with the word SECRET in place of the passwords and tokens
// in its URLs. The URLs need not be valid, because an error often quotes one that is not.
func HideSecrets(message string) string {
	message = webLogin.ReplaceAllString(message, "${1}SECRET@")
	message = login.ReplaceAllString(message, "${1}SECRET@")
	return secretParameter.ReplaceAllString(message, "${1}SECRET")
}
