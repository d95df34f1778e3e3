//go:build long

package repositories_test

// rareDamages are further faults, beside [commonDamages].
var rareDamages = []damage{
	{name: "a nearly full /tmp", mounts: "cover /tmp size=20k"},
	{name: "a /tmp without inodes", mounts: "cover /tmp nr_inodes=2"},
	{name: "read-only directories", mounts: "for dir in /tmp /var/tmp /run /root; do cover $dir ro; done"},
	{name: "a full TMPDIR", mounts: "fill /mnt", before: "export TMPDIR=/mnt; "},
	{name: "no /proc", mounts: "umount root/proc"},
	{name: "no users", mounts: ": >empty; mount --bind empty root/etc/passwd"},
	{name: "a deleted working directory", before: "mkdir /gone; cd /gone; rmdir /gone; "},
	{name: "room only in /dev/shm", mounts: "fill /tmp; fill_state; cover /dev/shm rw"},
	{name: "a read-only state", mounts: "mount --bind -o ro root$state root$state", refusal: "read-only file system"},
	{name: "a lost state", mounts: "cover $state rw", refusal: "has no repository"},
}
