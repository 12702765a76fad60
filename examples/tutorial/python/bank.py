"""The replicated object of docs/tutorials/state-machine.md."""

import libraft


class Bank:
    def __init__(self):
        self.balances = {}

    @libraft.command
    def deposit(self, account, cents):
        check(account, cents)
        self.balances[account] = self.balance(account) + cents
        return self.balances[account]

    @libraft.command
    def withdraw(self, account, cents):
        check(account, cents)
        if cents > self.balance(account):
            raise ValueError("insufficient funds")
        self.balances[account] = self.balance(account) - cents
        return self.balances[account]

    @libraft.query
    def balance(self, account):
        return self.balances.get(account, 0)


def check(account, cents):
    if type(account) is not str or type(cents) is not int or not 0 < cents < 10**9:
        raise ValueError("give an account's name, and a positive number of cents")
