CFLAGS = -I/usr/include/efi -DGNU_EFI_USE_MS_ABI -fpic -ffreestanding -fno-stack-protector -fshort-wchar -mno-red-zone

loader.efi: loader.o
	ld -shared -Bsymbolic -znocombreloc -T /usr/lib/elf_x86_64_efi.lds -o loader.so /usr/lib/crt0-efi-x86_64.o $< -L/usr/lib -lefi -lgnuefi
	objcopy -j .text -j .data -j .rodata -j .dynamic -j .dynsym -j '.rel*' --output-target efi-app-x86_64 loader.so $@
