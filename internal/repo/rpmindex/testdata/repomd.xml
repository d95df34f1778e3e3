<?xml version="1.0" encoding="UTF-8"?>
<repomd xmlns="http://linux.duke.edu/metadata/repo" xmlns:rpm="http://linux.duke.edu/metadata/rpm">
  <revision>1700000000</revision>
  <!-- X-Reprosign-Keep: all -->
  <data type="primary">
    <checksum type="sha256">0df97ff97d2d6ed7f7586008e689b3328e8441207588f1d96c813401e1d4f0e6</checksum>
    <open-checksum type="sha256">0b1dc65aa5b8f69ef2d35768d110944cf4564086c2993cad47c41879364b603a</open-checksum>
    <location href="repodata/0df97ff97d2d6ed7f7586008e689b3328e8441207588f1d96c813401e1d4f0e6-primary.xml.gz"/>
    <timestamp>1700000000</timestamp>
    <size>891</size>
    <open-size>2727</open-size>
  </data>
  <data type="filelists">
    <checksum type="sha256">1ea08c925a3931e16d019bb7b9befa0cf079e20d1ff98376aed38f9c6ad4a341</checksum>
    <open-checksum type="sha256">41c5831470efef124527b0137d3cabe19237be219f8751564b7a7c5d12b40583</open-checksum>
    <location href="repodata/1ea08c925a3931e16d019bb7b9befa0cf079e20d1ff98376aed38f9c6ad4a341-filelists.xml.gz"/>
    <timestamp>1700000000</timestamp>
    <size>306</size>
    <open-size>641</open-size>
  </data>
  <data type="other">
    <checksum type="sha256">9cfd9e1df59d028562ec62c99eea8e327266ad4011c28011a2f8fe941471b35f</checksum>
    <open-checksum type="sha256">1e4bb017f974784f9d20f88396abaa6da8e9c61fc0b364141263b13926219a07</open-checksum>
    <location href="repodata/9cfd9e1df59d028562ec62c99eea8e327266ad4011c28011a2f8fe941471b35f-other.xml.gz"/>
    <timestamp>1700000000</timestamp>
    <size>222</size>
    <open-size>445</open-size>
  </data>
</repomd>
