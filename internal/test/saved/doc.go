// Package saved tests that the readers of users' files accept every form in which people save a text.
package saved
