# Gives Git LFS files their content, as a clone has it. It installs a filter that does the work of
# git-lfs with the inputs. So git itself reads the attributes, git status finds no change, and git
# archive writes the content.
# The arguments are the name, digest and size of each input, then --, then the paths of the submodules.
store=$(dirname "$REPROSIGN_CHECKOUT")/.lfs
mkdir "$store" "$store/smudge" "$store/clean"

# The files in smudge and clean are the results of the filter, named by the SHA-256 of what it reads.
cat >"$store/filter" <<'END'
set -e
given=$(mktemp "$0.XXXXXX")
trap 'rm "$given"' EXIT
cat >"$given"
sum=$(sha256sum <"$given")
result=${0%/*}/$1/${sum%% *}
if [ -e "$result" ]; then
	cat "$result"
elif [ "$1" = smudge ] && head -c 64 "$given" | grep -q '^version https://git-lfs'; then
	echo 'error: no input has the content of this Git LFS pointer' >&2
	exit 1
else
	cat "$given"
fi
END

while [ "$1" != -- ]; do
	input=$REPROSIGN_INPUTS/$1
	if [ "$(wc -c <"$input")" -ne "$3" ]; then
		echo "error: the input $1 does not have the $3 bytes that its Git LFS pointer states" >&2
		exit 1
	fi
	printf 'version https://git-lfs.github.com/spec/v1\noid sha256:%s\nsize %s\n' "$2" "$3" >"$store/clean/$2"
	# With eol=crlf, git changes the line ends of a pointer before the filter reads it.
	for end in '\n' '\r\n'; do
		sum=$(while read -r line; do printf "%s$end" "$line"; done <"$store/clean/$2" | sha256sum)
		ln -s "$input" "$store/smudge/${sum%% *}"
	done
	shift 3
done
shift

for repository in . "$@"; do
	cd "$REPROSIGN_CHECKOUT/$repository"
	git config filter.lfs.smudge "sh '$store/filter' smudge"
	git config filter.lfs.clean "sh '$store/filter' clean"
	git config filter.lfs.required true
	git ls-files -z ':(attr:filter=lfs)' >.git/lfs-files
	xargs -0 -r touch -h -d "@$((SOURCE_DATE_EPOCH + 1))" -- <.git/lfs-files # git writes only files that seem to have changed
	git checkout-index --force --index -z --stdin <.git/lfs-files
	rm .git/lfs-files
done

find "$REPROSIGN_CHECKOUT" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
for repository in . "$@"; do
	git -C "$REPROSIGN_CHECKOUT/$repository" update-index -q --refresh
done
