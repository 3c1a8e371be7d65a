"""Django migrates, writes and reads. Each release of the models runs in a process of its own."""

import io
import os
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from unittest import TestCase

import django
from django.core.management import call_command
from django.db import IntegrityError, transaction
from django.db.models import Avg, Count, F, Sum
from django.db.models.functions import TruncMonth

NAME = "Zoë 🧵"
PLACED = datetime(2024, 2, 29, 23, 59, 59, 123456, UTC)
DETAILS = {"gift": True, "note": "it's \\ \"🎁\"", "sizes": [1, 2.5, None]}

test = TestCase()


def first_release():
    from shop.models import Customer, Order

    customer = Customer.objects.create(name=NAME)
    Order.objects.create(customer=customer, total=Decimal("17.77"), placed=PLACED, details=DETAILS)
    Order.objects.bulk_create(Order(customer=customer, total=total) for total in ["0.10", "0.20"])

    order = Order.objects.select_related("customer").get(details__gift=True, details__sizes__contains=[2.5])
    test.assertEqual((order.customer.name, str(order.total), order.placed, order.details), (NAME, "17.77", PLACED, DETAILS))
    test.assertEqual(Order.objects.values_list("details__note", flat=True).get(placed=PLACED), DETAILS["note"])

    summary = Customer.objects.annotate(n=Count("order"), sum=Sum("order__total"), mean=Avg("order__total")).get()
    test.assertEqual((summary.n, str(summary.sum), str(summary.mean)), (3, "18.07", "6.023333"))

    derived = Order.objects.values_list(TruncMonth("placed"), F("placed") + timedelta(seconds=1)).get(placed__year=2024)
    test.assertEqual(derived, (datetime(2024, 2, 1, tzinfo=UTC), datetime(2024, 3, 1, 0, 0, 0, 123456, UTC)))

    # The duplicate rolls the whole transaction back.
    with test.assertRaises(IntegrityError), transaction.atomic():
        Order.objects.select_for_update().get(pk=order.pk).delete()
        test.assertEqual(Order.objects.count(), 2)
        Customer.objects.create(name=NAME)
    test.assertEqual(Order.objects.count(), 3)


def second_release():
    from shop.models import Order

    with transaction.atomic():
        Order.objects.filter(placed=PLACED).update(total=F("total") + Decimal("1234567890123456.0001"))
    order = Order.objects.get(placed=PLACED)
    test.assertEqual((str(order.total), str(order.doubled)), ("1234567890123473.7701", "2469135780246947.5402"))
    test.assertEqual((order.state, order.details), ("new", DETAILS))

    with test.assertRaises(IntegrityError):
        Order.objects.update(total=-1)

    inspected = io.StringIO()
    call_command("inspectdb", "shop_order", stdout=inspected)
    test.assertIn("total = models.DecimalField(max_digits=20, decimal_places=4)", inspected.getvalue())
    test.assertIn("details = models.JSONField(", inspected.getvalue())

    # The first release's column has no room for this total.
    order.delete()
    call_command("migrate", "shop", "zero", verbosity=0)
    test.assertNotIn("shop_order", django.db.connection.introspection.table_names())


RELEASES = {"1": first_release, "2": second_release}

if "RELEASE" in os.environ:
    django.setup()
    call_command("makemigrations", "shop", interactive=False, verbosity=0)
    call_command("migrate", verbosity=0)
    RELEASES[os.environ["RELEASE"]]()
else:
    print("Django", django.get_version(), flush=True)
    for release in RELEASES:
        environment = os.environ | {"DJANGO_SETTINGS_MODULE": "settings", "RELEASE": release}
        subprocess.run([sys.executable, __file__], env=environment, check=True)
