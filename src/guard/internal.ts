// The part of the file guard that `holdfast file` uses, to stream a file. It is not a public interface.
export { readFenced, writeFenced } from './fenced-file.ts'
export type { LocatedFile } from './fenced-file.ts'
export { locateFile } from './file-location.ts'
export type { FileRequest } from './file-location.ts'
export { fingerprintOf } from './file-system.ts'
export { inTurn } from './file-turns.ts'
