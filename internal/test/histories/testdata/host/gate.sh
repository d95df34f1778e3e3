# shellcheck shell=bash
# may_go_on DIRECTORY ACCESS asks the test whether the running command may read or write the host of a history.
# The test delays its reply to hold the command, and refuses after the command has died.
may_go_on() {
	local reply
	exec 3<>"/dev/tcp/127.0.0.1/$(<"$1/gate")"
	echo "$2" >&3
	read -r reply <&3
	exec 3<&-
	[[ $reply == true ]]
}
