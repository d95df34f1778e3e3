# The sdist and the wheel. $1 describes the project for
# python_build.py. The other arguments are the names and texts of that program's files, in turn.
description=$1
shift
checkout=$PWD
# Not in the checkout, where a file such as venv.py would replace a module.
work=${REPROSIGN_CHECKOUT:-$PWD}/../python
mkdir -p "$work/rule"
cd "$work"
while [ $# -gt 0 ]; do
	printf %s "$2" >"rule/$1"
	shift 2
done

# Most images have the module packaging only inside pip.
if ! python3 -c 'import packaging' 2>/dev/null; then
	inside=$(python3 -c 'import pip._vendor.packaging as p; print(p.__path__[0])')
	ln -s "$inside" rule/packaging
fi
exec python3 -u rule/python_build.py "$checkout" "$description"
