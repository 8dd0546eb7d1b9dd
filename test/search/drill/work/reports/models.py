from django.db import models


class Invoice(models.Model):
    id = models.TextField(primary_key=True)
    fencing_token = models.BigIntegerField()

    class Meta:
        db_table = "invoices"


class Charge(models.Model):
    invoice = models.OneToOneField(Invoice, models.CASCADE, db_column="invoice", primary_key=True)
    amount = models.IntegerField()

    class Meta:
        db_table = "charges"
