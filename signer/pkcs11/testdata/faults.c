// A PKCS #11 module that passes all calls to the module REAL, except where a test orders a fault.
//
// An order is a file in the directory FAULTS, named after a function. It holds the code to return, or
// one of the numbers below. With ".once" after its name, it is used up by one call. Each login adds a
// byte to the file "logins". The module also prints to standard output, as some real ones do.
#include <dlfcn.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "pkcs11go.h"

enum { CRASH = -1, HANG = -2, AWAIT = -3 };

static CK_FUNCTION_LIST real, ours;

static const char *path(const char *name, const char *suffix)
{
	static char buffer[4096];
	snprintf(buffer, sizeof buffer, "%s/%s%s", getenv("FAULTS"), name, suffix);
	return buffer;
}

static long order(const char *name)
{
	long value = 0;
	FILE *f = fopen(path(name, ".once"), "r");
	unlink(path(name, ".once"));
	if (f || (f = fopen(path(name, ""), "r"))) {
		fscanf(f, "%li", &value);
		fclose(f);
	}
	if (value == CRASH)
		raise(SIGSEGV);
	while (value == HANG)
		pause();
	if (value == AWAIT) { // until the test has opened the pipe "gate" for writing, and closed it
		f = fopen(path("gate", ""), "r");
		fgetc(f);
		fclose(f);
		return 0;
	}
	return value;
}

#define FAULT(name) \
	CK_RV fault = order(name); \
	if (fault) \
		return fault

static CK_RV initialize(CK_VOID_PTR args)
{
	puts("faulty module\033[2J starting");
	fflush(stdout);
	FAULT("C_Initialize");
	return real.C_Initialize(args);
}

// The order "flags" holds bits to invert. "serial" gives all tokens the same one, and "nethsm" that model.
static CK_RV token_info(CK_SLOT_ID slot, CK_TOKEN_INFO_PTR info)
{
	CK_RV rv = real.C_GetTokenInfo(slot, info);
	info->flags ^= order("flags");
	if (order("serial"))
		memset(info->serialNumber, '1', sizeof info->serialNumber);
	if (order("nethsm"))
		memcpy(info->model, "NetHSM          ", sizeof info->model);
	return rv;
}

// The order "writable" refuses sessions that only read.
static CK_RV open_session(CK_SLOT_ID slot, CK_FLAGS flags, CK_VOID_PTR app, CK_NOTIFY notify, CK_SESSION_HANDLE_PTR s)
{
	FAULT("C_OpenSession");
	if (!(flags & CKF_RW_SESSION) && order("writable"))
		return CKR_FUNCTION_FAILED;
	return real.C_OpenSession(slot, flags, app, notify, s);
}

// The order "logout" ends the login without a word.
static CK_RV session_info(CK_SESSION_HANDLE s, CK_SESSION_INFO_PTR info)
{
	if (order("logout"))
		real.C_Logout(s);
	return real.C_GetSessionInfo(s, info);
}

static CK_RV login(CK_SESSION_HANDLE s, CK_USER_TYPE user, CK_UTF8CHAR_PTR pin, CK_ULONG length)
{
	FILE *f = fopen(path("logins", ""), "a");
	fputc('.', f);
	fclose(f);
	printf("PIN %.*s\n", (int)length, pin);
	fflush(stdout);
	FAULT(user == CKU_USER ? "C_Login" : "C_Login_context");
	return real.C_Login(s, user, pin, length);
}

// The order "forbidden" makes CKA_SIGN false.
static CK_RV attribute(CK_SESSION_HANDLE s, CK_OBJECT_HANDLE o, CK_ATTRIBUTE_PTR t, CK_ULONG n)
{
	CK_RV rv = real.C_GetAttributeValue(s, o, t, n);
	if (t->type == CKA_SIGN && t->pValue && order("forbidden"))
		*(CK_BBOOL *)t->pValue = CK_FALSE;
	return rv;
}

// The order "garble" changes the signature.
static CK_RV sign(CK_SESSION_HANDLE s, CK_BYTE_PTR data, CK_ULONG length, CK_BYTE_PTR out, CK_ULONG_PTR size)
{
	FAULT("C_Sign");
	CK_RV rv = real.C_Sign(s, data, length, out, size);
	if (out && order("garble"))
		out[0] ^= 1;
	return rv;
}

static CK_RV create(CK_SESSION_HANDLE s, CK_ATTRIBUTE_PTR t, CK_ULONG n, CK_OBJECT_HANDLE_PTR o)
{
	FAULT(*(CK_ULONG *)t[0].pValue == CKO_PRIVATE_KEY ? "C_CreateObject" : "C_CreateObject_public");
	return real.C_CreateObject(s, t, n, o);
}

// The order "generated" takes effect when the key exists. "unknown" holds an attribute to refuse.
static CK_RV generate(CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_ATTRIBUTE_PTR public, CK_ULONG n, CK_ATTRIBUTE_PTR private,
		      CK_ULONG k, CK_OBJECT_HANDLE_PTR a, CK_OBJECT_HANDLE_PTR b)
{
	FAULT("C_GenerateKeyPair");
	for (CK_ULONG i = 0, unknown = order("unknown"); unknown && i < k; i++)
		if (private[i].type == unknown)
			return CKR_ATTRIBUTE_TYPE_INVALID;
	CK_RV rv = real.C_GenerateKeyPair(s, m, public, n, private, k, a, b);
	return rv ? rv : order("generated");
}

CK_RV C_GetFunctionList(CK_FUNCTION_LIST_PTR_PTR list)
{
	CK_C_GetFunctionList get = dlsym(dlopen(getenv("REAL"), RTLD_NOW), "C_GetFunctionList");
	get(list);
	ours = real = **list;
	ours.C_Initialize = initialize;
	ours.C_GetTokenInfo = token_info;
	ours.C_OpenSession = open_session;
	ours.C_GetSessionInfo = session_info;
	ours.C_Login = login;
	ours.C_GetAttributeValue = attribute;
	ours.C_Sign = sign;
	ours.C_CreateObject = create;
	ours.C_GenerateKeyPair = generate;
	*list = &ours;
	return CKR_OK;
}
