<?xml version="1.0" encoding="UTF-8"?>
<otherdata xmlns="http://linux.duke.edu/metadata/other" packages="2">
<package pkgid="0300000000000000000000000000000000000000000000000000000000000000" name="greeter" arch="src"><version epoch="0" ver="1.0" rel="1"/></package>
<package pkgid="0100000000000000000000000000000000000000000000000000000000000000" name="hello" arch="x86_64"><version epoch="3" ver="1.0~rc1" rel="2.el9"/></package>
</otherdata>
