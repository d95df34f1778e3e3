"""Runs moto's server on 127.0.0.1, with the functions of AWS KMS that moto 5.1 lacks.

moto ignores MessageType and a key's state, has no Ed25519, and cannot import a key.
The additions follow the API reference of AWS KMS, for Sign, GetPublicKey,
GetParametersForImport and ImportKeyMaterial.

moto also allows every request, and shows each change at once. Here, the signer has only the IAM policy
of the page that the first argument names, and sees new keys and aliases late.
"""

import base64
import fnmatch
import json
import pathlib
import sys
from collections.abc import Callable

from cryptography.hazmat.primitives import hashes, keywrap, serialization
from cryptography.hazmat.primitives.asymmetric import ed25519, padding, rsa, utils
from moto import server
from moto.core.exceptions import JsonRESTError
from moto.kms import models
from moto.kms.responses import KmsResponse

ED25519 = "ECC_NIST_EDWARDS25519"
RSA_HASHES = {"RSASSA_PKCS1_V1_5_SHA_256": hashes.SHA256(), "RSASSA_PKCS1_V1_5_SHA_512": hashes.SHA512()}

POLICY = json.loads(pathlib.Path(sys.argv[1]).read_text().split("```json")[1].split("```")[0])

# The errors that the next requests get, by the id or alias of a key that has just changed.
stale_answers: dict[str, list[str]] = {}

moto_create_key = models.KmsBackend.create_key
moto_get_public_key = KmsResponse.get_public_key
wrapping_key = rsa.generate_private_key(65537, 4096)


def encode(data):
    return base64.b64encode(data).decode()


def create_key(backend, policy, key_usage, key_spec, description, tags, multi_region=False, origin="AWS_KMS"):
    key = moto_create_key(backend, policy, key_usage, "RSA_2048" if key_spec == ED25519 else key_spec, description, tags, multi_region, origin)
    key.key_spec = key_spec
    if key_spec == ED25519:
        key.private_key.private_key = ed25519.Ed25519PrivateKey.generate()
    if origin == "EXTERNAL":
        key.key_state = "PendingImport"
    stale_answers[key.id] = ["NotFoundException"]
    return key


def usable_key(response):
    key_id = response._get_param("KeyId")
    response._validate_key_id(key_id)
    key = response.kms_backend.describe_key(key_id)
    if key.key_state == "Disabled":
        raise JsonRESTError("DisabledException", f"{key.arn} is disabled.")
    if key.key_state != "Enabled":
        raise JsonRESTError("KMSInvalidStateException", f"{key.arn} is {key.key_state}.")
    return key


def get_public_key(response):
    usable_key(response)
    return moto_get_public_key(response)


def sign(response):
    key = usable_key(response)
    private = key.private_key.private_key
    message = response._get_param("Message")
    algorithm = response._get_param("SigningAlgorithm")
    is_digest = response._get_param("MessageType") == "DIGEST"
    if key.key_spec == ED25519 and algorithm == "ED25519_SHA_512" and not is_digest:
        signature = private.sign(message)
    elif key.key_spec.startswith("RSA") and algorithm in RSA_HASHES:
        hashing = utils.Prehashed(RSA_HASHES[algorithm]) if is_digest else RSA_HASHES[algorithm]
        signature = private.sign(message, padding.PKCS1v15(), hashing)
    else:
        raise JsonRESTError("InvalidKeyUsageException", f"{key.arn} does not sign with {algorithm}.")
    return json.dumps({"KeyId": key.arn, "Signature": encode(signature), "SigningAlgorithm": algorithm})


def get_parameters_for_import(response):
    assert response._get_param("WrappingAlgorithm") == "RSA_AES_KEY_WRAP_SHA_256"
    assert response._get_param("WrappingKeySpec") == "RSA_4096"
    public = wrapping_key.public_key().public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    stale_answers[response._get_param("KeyId")] = ["NotFoundException"]  # The next request reaches another server.
    return json.dumps({"PublicKey": encode(public), "ImportToken": encode(b"token")})


def import_key_material(response):
    key = response.kms_backend.describe_key(response._get_param("KeyId"))
    assert key.key_state == "PendingImport"
    assert response._get_param("ExpirationModel") == "KEY_MATERIAL_DOES_NOT_EXPIRE"
    wrapped = base64.b64decode(response._get_param("EncryptedKeyMaterial"))
    size = wrapping_key.key_size // 8
    aes_key = wrapping_key.decrypt(wrapped[:size], padding.OAEP(padding.MGF1(hashes.SHA256()), hashes.SHA256(), None))
    private = serialization.load_der_private_key(keywrap.aes_key_unwrap_with_padding(aes_key, wrapped[size:]), None)
    assert key.key_spec == (f"RSA_{private.key_size}" if isinstance(private, rsa.RSAPrivateKey) else ED25519)
    key.private_key.private_key = private
    key.key_state = "Enabled"
    stale_answers[key.id] = ["KMSInvalidStateException"]
    return "{}"


def is_allowed(action: str, key_id: str) -> bool:
    for statement in POLICY["Statement"]:
        aliases = statement["Condition"]["StringLike"]["kms:RequestAlias"] if "Condition" in statement else "*"
        if f"kms:{action}" in statement["Action"] and fnmatch.fnmatchcase(key_id, aliases):
            return True
    return False


def check_request(response: KmsResponse) -> None:
    """Raises the error with which AWS could answer a request. The access key admin gets no errors."""
    access_key = response.headers["Authorization"].split("Credential=")[1].split("/")[0]
    if access_key == "admin":
        return
    if not access_key.replace("-", "").isalnum():
        raise JsonRESTError("UnrecognizedClientException", "The access key is invalid.")
    action = response._get_action()
    key_id = response._get_param("KeyId") or response._get_param("TargetKeyId", "")
    if not is_allowed(action, key_id):
        raise JsonRESTError("AccessDeniedException", f"No policy allows kms:{action}.")
    if stale_answers.get(key_id):
        raise JsonRESTError(stale_answers[key_id].pop(0), f"This server has an old state of {key_id}.")
    if action == "CreateAlias":
        stale_answers[response._get_param("AliasName")] = ["NotFoundException", "AccessDeniedException"]


def with_check(action: Callable[[KmsResponse], str]) -> Callable[[KmsResponse], str]:
    def checked_action(response: KmsResponse) -> str:
        check_request(response)
        return action(response)

    return checked_action


models.KmsBackend.create_key = create_key
for function in (get_public_key, sign, get_parameters_for_import, import_key_material):
    setattr(KmsResponse, function.__name__, function)
for name, member in list(vars(KmsResponse).items()):
    if callable(member) and not name.startswith("_"):
        setattr(KmsResponse, name, with_check(member))
server.main(["--host", "127.0.0.1", *sys.argv[2:]])
