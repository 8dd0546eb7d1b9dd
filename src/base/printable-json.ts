// Escapes JSON and other text that people read in a terminal, such as log lines and command output.

/** Like `JSON.stringify`, but also escapes the characters that control a terminal or reverse the text direction. */
export function printableJson(value: unknown): string {
  return escapeControls(JSON.stringify(value))
}

/** Escapes line breaks, and the characters that control a terminal or reverse the text direction. */
export function escapeControls(text: string): string {
  return text.replaceAll(
    /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
