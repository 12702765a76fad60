// Calls the bank: node teller.mjs DIRECTORY METHOD ACCOUNT [CENTS [IDEMPOTENCY_KEY]]

import { CommandError, connect } from 'libraft';
import { Bank } from './bank.mjs';

const [directory, method, account, cents, idempotencyKey] = process.argv.slice(2);

const bank = await connect(Bank, { directory });
function call() {
  if (method === 'balance') return bank.balance(account);
  return bank[method].options({ idempotencyKey })(account, Number(cents));
}

try {
  console.log(String(await call()));
} catch (error) {
  if (!(error instanceof CommandError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
} finally {
  await bank.close();
}
