/**
 * A self-signed test certificate, valid until 2126, for peers that present a certificate instead of
 * the pre-shared key.
 */

export const certificate = `-----BEGIN CERTIFICATE-----
MIIBfzCCASWgAwIBAgIUHvWUCIULElDPks+dUrorctmQrKgwCgYIKoZIzj0EAwIw
FDESMBAGA1UEAwwJbG9jYWxob3N0MCAXDTI2MTIyMDAxNDgwNloYDzIxMjYxMTI2
MDE0ODA2WjAUMRIwEAYDVQQDDAlsb2NhbGhvc3QwWTATBgcqhkjOPQIBBggqhkjO
PQMBBwNCAATWIz8ViizA9IGTy967SwcCQITf2aeanHGfdHCle7tzRQ+AWWElwlpz
NszVKCjevAooyLGu7xwLhMFYyVn7qtYLo1MwUTAdBgNVHQ4EFgQUkfTiM3sYnD7B
dO15+5R13+e8qwkwHwYDVR0jBBgwFoAUkfTiM3sYnD7BdO15+5R13+e8qwkwDwYD
VR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNIADBFAiEA5JIRXhKznBRPw/n+o1Qi
KOfa/NHx0cTVRdv1pe8dZ4kCIG8KQ8bm7EGKXc5Kd4V2a9ydXoLrPVKMCywTaGgD
Qnzb
-----END CERTIFICATE-----`

export const certificateKey = `-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgoXxEX0GUNIrrepjo
j67LgVs4AJUiiWC1RK/4ostA6mqhRANCAATWIz8ViizA9IGTy967SwcCQITf2aea
nHGfdHCle7tzRQ+AWWElwlpzNszVKCjevAooyLGu7xwLhMFYyVn7qtYL
-----END PRIVATE KEY-----`
