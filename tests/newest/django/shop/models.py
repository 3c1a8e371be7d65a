"""The models in two releases. Django writes the migrations itself, from the difference."""

import os

from django.db import models
from django.db.models.functions import Now

IS_SECOND = os.environ["RELEASE"] == "2"


class Customer(models.Model):
    name = models.CharField(max_length=50, unique=True)


class Order(models.Model):
    customer = models.ForeignKey(Customer, on_delete=models.CASCADE)
    total = models.DecimalField(max_digits=20 if IS_SECOND else 8, decimal_places=4 if IS_SECOND else 2)
    placed = models.DateTimeField(db_default=Now(), db_index=IS_SECOND)
    details = models.JSONField(null=True)

    if IS_SECOND:
        state = models.CharField(max_length=10, db_default="new")
        doubled = models.GeneratedField(
            expression=models.F("total") * 2, output_field=models.DecimalField(max_digits=21, decimal_places=4), db_persist=True
        )

        class Meta:
            constraints = (models.CheckConstraint(condition=models.Q(total__gte=0), name="total_is_not_negative"),)
