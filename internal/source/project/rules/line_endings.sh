# Gives files with the attribute eol=crlf the line endings that they have in every clone.
# The arguments are the paths of the submodules.
cd "$REPROSIGN_CHECKOUT"
[ "$(find . -name .gitattributes -type f -exec grep -l eol=crlf {} +)" ] || exit 0

for repository in . "$@"; do
	cd "$REPROSIGN_CHECKOUT/$repository"
	git ls-files -z ':(attr:eol=crlf)' >.git/crlf
	xargs -0 -r touch -h -d "@$((SOURCE_DATE_EPOCH + 1))" -- <.git/crlf # git writes only files that seem to have changed
	git checkout-index --force --index -z --stdin <.git/crlf
	rm .git/crlf
done

find "$REPROSIGN_CHECKOUT" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
for repository in . "$@"; do
	git -C "$REPROSIGN_CHECKOUT/$repository" update-index -q --refresh
done
