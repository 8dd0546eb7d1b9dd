/** 32-bit FNV-1a over UTF-16 code units, with the low bits mixed. It only spreads keys: no outcome depends on it. */
export function hashText(text: string): number {
  let hash = 0x811c9dc5
  for (let index = 0; index < text.length; index += 1) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  return hash ^ (hash >>> 15)
}
