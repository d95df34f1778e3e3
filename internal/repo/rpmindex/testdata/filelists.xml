<?xml version="1.0" encoding="UTF-8"?>
<filelists xmlns="http://linux.duke.edu/metadata/filelists" packages="2">
<package pkgid="0300000000000000000000000000000000000000000000000000000000000000" name="greeter" arch="src"><version epoch="0" ver="1.0" rel="1"/><file>greeter.spec</file></package>
<package pkgid="0100000000000000000000000000000000000000000000000000000000000000" name="hello" arch="x86_64"><version epoch="3" ver="1.0~rc1" rel="2.el9"/><file>/etc/hello.conf</file><file type="dir">/opt/hello</file><file>/usr/bin/hello</file><file type="ghost">/usr/lib/sendmail</file><file>/usr/share/doc/Q&amp;A</file></package>
</filelists>
