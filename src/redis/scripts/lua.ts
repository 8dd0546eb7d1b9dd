// Lua 5.1, the version that Redis embeds, as the WebAssembly module of wasmoon-lua5.1, which the build copies from
// npm. This file exposes its C API.
//
// The module is instantiated here rather than by the package's loader, which gives it a file system and system calls,
// and converts strings to UTF-8. Here it can call only the functions passed to `addFunction`.
import { readFileSync } from 'node:fs'
import { packageFile } from '../../base/package-files.ts'

/** An address in the module's memory, or an index into its function table. */
export type Pointer = number

/** The functions of lua.h, lauxlib.h and lualib.h that the sandbox uses. */
export interface LuaApi {
  lua_newstate(allocator: Pointer, data: Pointer): Pointer
  luaL_openlibs(state: Pointer): void
  luaL_loadbuffer(state: Pointer, text: Pointer, length: number, name: Pointer): number
  lua_pcall(state: Pointer, args: number, results: number, handler: number): number
  lua_sethook(state: Pointer, hook: Pointer, mask: number, count: number): number
  lua_getstack(state: Pointer, level: number, record: Pointer): number
  lua_checkstack(state: Pointer, slots: number): number
  lua_gettop(state: Pointer): number
  lua_settop(state: Pointer, index: number): void
  lua_type(state: Pointer, index: number): number
  lua_toboolean(state: Pointer, index: number): number
  lua_tonumber(state: Pointer, index: number): number
  lua_tolstring(state: Pointer, index: number, length: Pointer): Pointer
  lua_objlen(state: Pointer, index: number): number
  lua_pushboolean(state: Pointer, value: number): void
  lua_pushnumber(state: Pointer, value: number): void
  lua_pushlstring(state: Pointer, text: Pointer, length: number): void
  lua_pushcclosure(state: Pointer, call: Pointer, upvalues: number): void
  lua_createtable(state: Pointer, items: number, fields: number): void
  lua_rawget(state: Pointer, index: number): void
  lua_rawgeti(state: Pointer, index: number, key: number): void
  lua_rawset(state: Pointer, index: number): void
  lua_rawseti(state: Pointer, index: number, key: number): void
  malloc(bytes: number): Pointer
}

export const luaTypes = { nil: 0, boolean: 1, number: 3, string: 4, table: 5 } as const
export const countHookMask = 8

export interface Lua {
  readonly api: LuaApi
  /** The module's memory. It never grows. */
  readonly memory: Buffer
  /** Makes a function callable from C. Its parameters and its result, if any, are 32-bit integers. */
  addFunction(result: 'int' | 'void', call: (...args: never[]) => number | void): Pointer
  /**
   * Saves the state of the C runtime: its variables, its stack pointer and the unused end of its heap. Returns the
   * function that restores it, which is needed after an exception has abandoned a call.
   */
  saveRuntime(): () => void
}

interface Exports extends LuaApi {
  readonly memory: { readonly buffer: ArrayBuffer }
  readonly __indirect_function_table: {
    get(index: Pointer): (...args: number[]) => void
    grow(slots: number, value: unknown): Pointer
  }
  readonly __wasm_call_ctors: () => void
  emscripten_stack_get_end(): Pointer
  emscripten_stack_get_current(): Pointer
  _emscripten_stack_restore(top: Pointer): void
  setThrew(threw: number, value: number): void
}

/** The types of Node.js do not declare this global. */
declare const WebAssembly: {
  readonly Module: { new (bytes: Uint8Array): object; imports(module: object): { readonly name: string }[] }
  readonly Instance: new <T>(module: object, imports: object) => { readonly exports: T }
}

export function loadLua(): Lua {
  const module = new WebAssembly.Module(readFileSync(packageFile('build/bundled/lua/liblua5.1.wasm')))
  const unavailable = (name: string) => (): never => {
    throw new Error(`Lua called ${name}, which the sandbox does not provide`)
  }
  const longjmp = new Error('longjmp')
  const imports = {
    ...Object.fromEntries(WebAssembly.Module.imports(module).map(({ name }) => [name, unavailable(name)])),
    // An error code, so that the C library starts without environment variables.
    environ_sizes_get: () => 1,
    // Lua raises errors with longjmp, which Emscripten implements with these two imports. Any other exception passes
    // through, so `pcall` cannot catch an exception from JavaScript.
    _emscripten_throw_longjmp: () => {
      throw longjmp
    },
    invoke_vii: (index: Pointer, first: number, second: number) => {
      const top = api.emscripten_stack_get_current()
      try {
        table.get(index)(first, second)
      } catch (error) {
        if (error !== longjmp) throw error
        api._emscripten_stack_restore(top)
        api.setThrew(1, 0)
      }
    },
  }
  const { exports: api } = new WebAssembly.Instance<Exports>(module, { env: imports, wasi_snapshot_preview1: imports })
  const { __indirect_function_table: table, __wasm_call_ctors: initialize } = api
  const memory = Buffer.from(api.memory.buffer)
  initialize()
  return {
    api,
    memory,
    addFunction: (result, call) => table.grow(1, toWasmFunction(result, call)),
    saveRuntime: () => saveRuntime(api, memory),
  }
}

/** The memory holds the variables, then the stack, then the heap. Each protected call takes a block from the heap. */
function saveRuntime(api: Exports, memory: Buffer): () => void {
  const heapEnd = api.malloc(1)
  const top = api.emscripten_stack_get_current()
  const variables = Buffer.from(memory.subarray(0, api.emscripten_stack_get_end()))
  const nextBlockHeader = Buffer.from(memory.subarray(heapEnd, heapEnd + 64))
  return () => {
    memory.set(variables, 0)
    memory.set(nextBlockHeader, heapEnd)
    api._emscripten_stack_restore(top)
  }
}

/** A function table holds only WebAssembly functions, so this builds a module that imports `call` and exports it. */
function toWasmFunction(result: 'int' | 'void', call: (...args: never[]) => unknown): unknown {
  const i32 = 0x7f
  const name = [1, 'f'.charCodeAt(0)]
  const types = (count: number): number[] => [count, ...Array.from({ length: count }, () => i32)]
  const section = (id: number, entry: number[]): number[] => [id, entry.length + 1, 1, ...entry]
  const bytes = Uint8Array.of(
    ...Buffer.from('\0asm\x01\0\0\0'),
    ...section(1, [0x60, ...types(call.length), ...types(result === 'int' ? 1 : 0)]),
    ...section(2, [...name, ...name, 0, 0]),
    ...section(7, [...name, 0, 0]),
  )
  return new WebAssembly.Instance<{ f: unknown }>(new WebAssembly.Module(bytes), { f: { f: call } }).exports.f
}
