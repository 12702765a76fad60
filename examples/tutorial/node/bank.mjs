// The replicated object of docs/tutorials/state-machine.md.

export class Bank {
  static commands = ['deposit', 'withdraw'];
  static queries = ['balance'];
  balances = new Map();

  withdraw(account, cents) {
    check(account, cents);
    if (cents > this.balance(account)) throw new Error('insufficient funds');
    this.balances.set(account, this.balance(account) - cents);
    return this.balance(account);
  }

  deposit(account, cents) {
    check(account, cents);
    this.balances.set(account, this.balance(account) + cents);
    return this.balance(account);
  }

  balance(account) {
    return this.balances.get(account) ?? 0;
  }
}

function check(account, cents) {
  if (typeof account !== 'string' || !Number.isInteger(cents) || cents <= 0 || cents >= 1e9) {
    throw new Error("give an account's name, and a positive number of cents");
  }
}
