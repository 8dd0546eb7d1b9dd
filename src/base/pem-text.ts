// Prepares the content of a PEM file for OpenSSL, which reads an empty line in a block as the end of its headers.
import { notUtf8 } from './utf8.ts'

/** A DER certificate or key is a sequence with a long length. In UTF-8, no such byte can follow `0`. */
const sequenceTag = 0x30
const longLengths: readonly (number | undefined)[] = [0x81, 0x82, 0x83]

/** Removes the empty lines that a conversion of line endings or a copy from a web page adds. */
export function withoutEmptyLines(pem: string): string {
  return pem.replaceAll(/[\r\n]+/g, '\n')
}

/** Explains why a file that should be PEM is not text. The result follows the name of the file in an error. */
export function whyNotPemText(bytes: Uint8Array): string {
  if (bytes[0] !== sequenceTag || !longLengths.includes(bytes[1])) return notUtf8
  return (
    'is in a binary format such as DER, not in PEM: convert a certificate with ' +
    '`openssl x509 -inform der -in FILE -out FILE.pem`, and a key with `openssl pkey`'
  )
}
