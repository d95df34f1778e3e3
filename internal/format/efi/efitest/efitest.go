// Package efitest makes small EFI programs for tests.
package efitest

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"slices"
)

// Image holds the headers of an unsigned program for x86-64 that returns at once. Tests
// change its fields to damage the program.
type Image struct {
	File     pe.FileHeader
	Optional pe.OptionalHeader64
	Sections [2]pe.SectionHeader32
}

const (
	block = 512 // the size of the headers, and of each section
	page  = 4096

	// Size is the length of an [Image] without a text, in bytes.
	Size = 3 * block
)

// Program returns a valid program with text appended after its last section.
func Program(text string) []byte { return Changed(text, func(*Image) {}) }

// LateHeader returns a valid program whose PE header is not in the first 512 bytes, as in EDK2's shell.
func LateHeader() []byte {
	const dosHeader = 64 // it ends with the offset of the PE header
	file := Changed("", func(i *Image) {
		i.Optional.SizeOfHeaders += block
		i.Sections[0].PointerToRawData += block
		i.Sections[1].PointerToRawData += block
	})
	binary.LittleEndian.PutUint32(file[dosHeader-4:], dosHeader+block)
	return slices.Insert(file, dosHeader, make([]byte, block)...)
}

// Changed is like [Program], but calls change to modify the headers first.
func Changed(text string, change func(*Image)) []byte {
	section := func(name string, n, flags uint32) pe.SectionHeader32 {
		s := pe.SectionHeader32{VirtualSize: block, VirtualAddress: n * page, SizeOfRawData: block, PointerToRawData: n * block, Characteristics: flags | pe.IMAGE_SCN_MEM_READ}
		copy(s.Name[:], name)
		return s
	}
	image := Image{
		File: pe.FileHeader{
			Machine: pe.IMAGE_FILE_MACHINE_AMD64, NumberOfSections: 2,
			SizeOfOptionalHeader: uint16(binary.Size(pe.OptionalHeader64{})), Characteristics: pe.IMAGE_FILE_EXECUTABLE_IMAGE,
		},
		Optional: pe.OptionalHeader64{
			Magic: 0x20b, AddressOfEntryPoint: page, SectionAlignment: page, FileAlignment: block, SizeOfImage: 3 * page,
			SizeOfHeaders: block, Subsystem: pe.IMAGE_SUBSYSTEM_EFI_APPLICATION, NumberOfRvaAndSizes: 16,
		},
		Sections: [2]pe.SectionHeader32{
			section(".text", 1, pe.IMAGE_SCN_CNT_CODE|pe.IMAGE_SCN_MEM_EXECUTE),
			section(".data", 2, pe.IMAGE_SCN_CNT_INITIALIZED_DATA),
		},
	}
	change(&image)
	// The DOS header ends with 0x40, the offset of the PE signature that follows it.
	headers := bytes.NewBufferString("MZ" + string(make([]byte, 58)) + "\x40\x00\x00\x00PE\x00\x00")
	_ = binary.Write(headers, binary.LittleEndian, image) // it has a fixed size
	file := make([]byte, Size)
	copy(file, headers.Bytes())
	copy(file[block:], "\x31\xc0\xc3") // xor eax, eax; ret
	return append(file, text...)
}
