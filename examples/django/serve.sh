set -e
python -m django migrate --no-input
python -m django collectstatic --no-input
exec gunicorn --bind :8000 --workers 2 'django.core.wsgi:get_wsgi_application()'
