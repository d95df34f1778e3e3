# The sdist and the wheel. $1 is the text of normalize_sdist.py.
checkout=$PWD
# Not in the checkout, where a file such as build.py would replace a module.
mkdir ../python
cd ../python

python3 -m build --no-isolation --sdist --outdir built "$checkout"
python3 -c "$1" built/*.tar.gz "$REPROSIGN_OUT" >name
read -r name <name

# The wheel comes from the sdist, which shows that the sdist is complete. Left to itself, build
# would unpack it in a directory with a random name, which compilers write into their output.
tar -x -z -f "$REPROSIGN_OUT/$name.tar.gz" --no-same-owner
python3 -m build --no-isolation --wheel --outdir "$REPROSIGN_OUT" "./$name"
