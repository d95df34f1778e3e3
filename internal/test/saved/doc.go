// Package saved tests how the readers of users' files handle text that an editor or a mail
// program has changed. They must read harmless variants like the original, and explain why
// they refuse the others.
package saved
