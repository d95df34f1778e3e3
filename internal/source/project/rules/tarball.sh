# The source tarball. $1 is its file name; the other arguments are the paths of the submodules, parents first.
file=$1
shift
top=$REPROSIGN_NAME-$REPROSIGN_VERSION
checkout=${REPROSIGN_CHECKOUT:-$PWD}
subdirectory=${PWD#"$checkout"}
cd "$checkout"
work=$(dirname "$PWD")/tarball
mkdir -p "$work/$top"

for repository in . "$@"; do
	# A submodule has no directory if its parent marks it export-ignore.
	[ -d "$work/$top/$repository" ] || continue
	git -C "./$repository" -c tar.umask=022 archive --format=tar --output="$work/part.tar" HEAD
	tar -x -f "$work/part.tar" -C "$work/$top/$repository" --no-same-owner
done

# Only now: within a subdirectory, some versions of git archive ignore the attributes above it.
if [ "$subdirectory" ]; then
	mv "$work/$top" "$work/.whole"
	mv "$work/.whole$subdirectory" "$work/$top"
fi

# With this file at its top, the archive would be an sdist.
[ -d "$work/$top/PKG-INFO" ] || rm -f "$work/$top/PKG-INFO"

tar -c -f "$work/part.tar" -C "$work" --format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" \
	--owner=0 --group=0 --numeric-owner --mode=u+rw,go=rX,a-s -- "$top"
gzip -n <"$work/part.tar" >"$REPROSIGN_OUT/$file"
rm -rf "$work"
