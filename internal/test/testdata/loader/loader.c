#include <efi.h>
#include <efilib.h>

// Says whether the firmware enforces Secure Boot, and switches the machine off.
EFI_STATUS efi_main(EFI_HANDLE image, EFI_SYSTEM_TABLE *system)
{
	InitializeLib(image, system);
	UINT8 *enforced = LibGetVariable(L"SecureBoot", &EfiGlobalVariable);
	Print(L"loader started, SecureBoot=%d\n", enforced ? *enforced : 0);
	RT->ResetSystem(EfiResetShutdown, EFI_SUCCESS, 0, NULL);
	return EFI_SUCCESS;
}
