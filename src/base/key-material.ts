// Recognizes a secret that was given in place of a file name, so that no message quotes it.

/** Matches an access key, a JWT, or PEM as text or in base64. */
const markedSecret = /hf_\w{40}|eyJ[\w-]+\.eyJ|-----BEGIN|LS0tLS1CRUdJT/
/** Matches DER, PKCS #12, an access key or a JWT in base64. The shortest, an Ed25519 key, has 64 characters. */
const encodedSecret = /^["']?(?:M|aGZf|ZXlK)[A-Za-z0-9+/=\s]{63,}["']?$/
const quotedPathMax = 255

export function isKeyMaterial(text: string): boolean {
  return markedSecret.test(text)
}

/** Also true for some valid paths, so use it only to word a message. */
export function mayBeKeyMaterial(text: string): boolean {
  const isBinary = /\p{Cc}/u.test(text.trim())
  return isKeyMaterial(text) || encodedSecret.test(text.trim()) || isBinary || text.length > quotedPathMax
}
