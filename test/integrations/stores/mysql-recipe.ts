// Loads the recipes of the MySQL page.
import type { Fence } from '../../../src/guard/index.ts'
import type { MysqlPool, Queryable } from './mysql-server.ts'
import { importCode, recipeCode, replaceIn } from './copied-code.ts'

export interface Mysql2Recipe {
  withGuard<Result>(pool: MysqlPool, fence: Fence, work: (connection: Queryable) => Promise<Result>): Promise<Result>
  ship(pool: MysqlPool, held: { lock: { name: string }; token: number }, order: number): Promise<unknown>
}

const headings = { js: 'mysql2', python: 'SQLAlchemy', go: 'Go', java: 'JDBC' }

/** Returns a recipe as it is printed, with the given value for its timeouts. */
export function mysqlRecipeCode(language: keyof typeof headings, timeoutSeconds = 30): string {
  const code = recipeCode('mysql', { language, heading: headings[language] })
  return replaceIn(code, '_timeout = 30', `_timeout = ${timeoutSeconds}`)
}

export async function importMysql2Recipe(timeoutSeconds?: number): Promise<Mysql2Recipe> {
  return (await importCode(mysqlRecipeCode('js', timeoutSeconds))) as Mysql2Recipe
}
