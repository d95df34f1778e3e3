package dashboard

// SetInstallPage makes the pages link to the instructions for installing the packages. find
// returns an https or http URL, or "" for no link. The board calls find each time that it
// needs the link, so a new address needs no restart. Call SetInstallPage before
// [Board.Handler].
func (b *Board) SetInstallPage(find func() string) { b.findInstallPage = find }

func (b *Board) installPage() string {
	if b.findInstallPage == nil {
		return ""
	}
	return b.findInstallPage()
}
