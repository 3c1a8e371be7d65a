"""Wagtail migrates the project that `wagtail start` makes. Then it publishes a page, serves it, and finds it."""

import os
import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path
from unittest import TestCase

import django
import wagtail
from django.core.management import call_command
from django.db import transaction
from django.test import Client

TITLE = "Braided rope 🧵"
PUBLISHED = datetime(2024, 2, 29, 23, 59, 59, 123456, UTC)

test = TestCase()


def start_project():
    subprocess.run([Path(sys.executable).with_name("wagtail"), "start", "project", "."], stdout=subprocess.DEVNULL, check=True)

    names = {"HOST": "DB_HOST", "PORT": "DB_PORT", "NAME": "DB_DATABASE", "USER": "DB_USERNAME", "PASSWORD": "DB_PASSWORD"}
    database = {"ENGINE": "django.db.backends.mysql"} | {key: os.environ[name] for key, name in names.items()}
    local_settings = f"DATABASES = {{'default': {database}}}\nWAGTAIL_ENABLE_UPDATE_CHECK = False\n"
    Path("project/settings/local.py").write_text(local_settings)

    os.environ["DJANGO_SETTINGS_MODULE"] = "project.settings.dev"
    django.setup()


def publish_and_find():
    from django.contrib.auth.models import User
    from home.models import HomePage
    from wagtail.models import Page

    def found(words):
        return [it.title for it in Page.objects.live().search(words)]

    home = HomePage.objects.get()
    page = home.add_child(instance=HomePage(title=TITLE, slug="rope", live=False, first_published_at=PUBLISHED))
    page.save_revision().publish()

    page = HomePage.objects.live().get(slug="rope")
    test.assertEqual((page.title, page.first_published_at, page.live_revision.content["title"]), (TITLE, PUBLISHED, TITLE))

    test.assertEqual(found("rope"), [TITLE])
    test.assertEqual(found("chain"), [])
    test.assertEqual([it.title for it in Page.objects.live().autocomplete("brai")], [TITLE])

    browser = Client()
    browser.force_login(User.objects.create_superuser("ada"))
    for address in ["/rope/", "/search/?query=braided", "/admin/pages/search/?q=rope", f"/admin/pages/{home.pk}/"]:
        test.assertIn(TITLE, browser.get(address).text, address)

    with transaction.atomic():
        page.delete()
        test.assertFalse(Page.objects.filter(slug="rope").exists())
        transaction.set_rollback(True)
    call_command("update_index", verbosity=0)
    test.assertEqual(found("rope"), [TITLE])


print("Wagtail", wagtail.__version__, flush=True)
start_project()
call_command("migrate", verbosity=0)
publish_and_find()
