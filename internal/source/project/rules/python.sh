# The sdist and the wheel. The arguments are the texts of check_requirements.py and normalize_sdist.py,
# and what the project requires to build.
check=$1 normalize=$2 checkout=$PWD
shift 2
# Not in the checkout, where a file such as build.py would replace a module.
mkdir ../python
cd ../python

python3 -c "$check" "$@"
python3 -m build --no-isolation --skip-dependency-check --sdist --outdir built "$checkout"
python3 -c "$normalize" built/*.tar.gz "$REPROSIGN_OUT" >name
read -r name <name

# The wheel comes from the sdist, which shows that the sdist is complete. Left to itself, build
# would unpack it in a directory with a random name, which compilers write into their output.
tar -x -z -f "$REPROSIGN_OUT/$name.tar.gz" --no-same-owner
python3 -m build --no-isolation --skip-dependency-check --wheel --outdir "$REPROSIGN_OUT" "./$name"
